// Package relay carries many short HTTP requests from a follower to the leader over one connection.
//
// With a connection for each concurrent request, a burst of node reports costs both masters hundreds of TLS
// handshakes, and each request four system calls. A relay sends all requests or answers that are ready with
// one write. The connection begins as an HTTP upgrade, and then carries gob-encoded messages in both directions.
//
// Bodies are held in memory, and the leader does not learn that a sender has given up. A relay is therefore
// only for requests that are small and end by themselves.
package relay
