// Package peer runs the servers that Berth is compared with, etcd and Nomad, and speaks enough of their
// protocols to put the same load on them. The programs come from PATH and listen on loopback. Nomad runs only
// as a server, because its clients examine the machine and its surroundings.
package peer
