// Package load puts load on servers: simulated nodes in child processes, and clients that write as fast as
// they can. It gets addresses and credentials from its caller, and returns counts. It starts no servers.
package load
