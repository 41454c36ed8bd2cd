// Command echo is the program of TestNamesAndPortsDrill and TestAgentsRestartUnderLoadDrill.
//
//	echo serve NAME...  fail unless each name resolves at the first attempt, then answer on port 7000
//	echo dial ADDRESS   connect over TCP
//
// The server repeats each datagram, and each TCP stream once it has ended, after the value of VERSION.
package main

import (
	"fmt"
	"io"
	"log"
	"net"
	"os"
)

func main() {
	if os.Args[1] == "dial" {
		must(net.Dial("tcp", os.Args[2]))
		return
	}
	for _, name := range os.Args[2:] {
		must(net.LookupHost(name))
	}
	go serveHTTP()
	version := os.Getenv("VERSION")
	udp, tcp := must(net.ListenPacket("udp", ":7000")), must(net.Listen("tcp", ":7000"))
	go func() {
		for buf := make([]byte, 1024); ; {
			if n, from, err := udp.ReadFrom(buf); err == nil {
				_, _ = udp.WriteTo(fmt.Appendf(nil, "%s:%s", version, buf[:n]), from)
			}
		}
	}()
	for {
		c := must(tcp.Accept())
		go func() {
			defer c.Close()
			if text, err := io.ReadAll(c); err == nil {
				fmt.Fprintf(c, "%s:%s", version, text)
			}
		}()
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return v
}
