// Package openssh logs in to hosts with the system's ssh, and opens sessions and TCP connections through them. The
// user's SSH configuration applies, so bastions, agents and certificates need no code here.
//
// Each login is a master process with a private control socket, which all later processes for that host share. Windows
// has no control sockets, so each process logs in again there.
//
//tier:long
package openssh
