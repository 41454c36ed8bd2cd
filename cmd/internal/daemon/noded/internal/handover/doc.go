// Package handover passes listening sockets from one process to the next, so that clients never find them closed.
//
// The predecessor offers its sockets at a Unix socket. The successor takes them, and both serve until the successor
// releases its predecessor. If the successor ends before that, the offer stands.
//
// Different releases speak this protocol with each other. Each packet is a text: the predecessor sends "tcp ADDRESS"
// or "udp ADDRESS" with a file descriptor for each socket, and then "end". The successor sends "release", and the
// predecessor closes the connection when it has withdrawn its offer.
package handover
