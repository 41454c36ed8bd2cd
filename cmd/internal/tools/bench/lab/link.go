package lab

import (
	"bytes"
	"net"
	"time"
)

// SlowLink returns an address that forwards connections to target with a delay, until the bed ends. It does not
// need the kernel's netem, which many virtual machines lack.
func (b *Bed) SlowLink(target string, roundTrip time.Duration) (string, error) {
	l, err := net.Listen("tcp", Address())
	if err != nil {
		return "", err
	}
	b.Defer(l.Close)
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go func() {
				time.Sleep(roundTrip) // the handshake of TCP
				server, err := net.Dial("tcp", target)
				if err != nil {
					client.Close()
					return
				}
				go copyLater(server, client, roundTrip/2)
				copyLater(client, server, roundTrip/2)
			}()
		}
	}()
	return l.Addr().String(), nil
}

// copyLater writes all data a fixed time after it was read, and then closes the destination.
func copyLater(to, from net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan chunk, 1024)
	go func() {
		defer close(inFlight)
		buffer := make([]byte, 64<<10)
		for {
			n, err := from.Read(buffer)
			if err != nil {
				return
			}
			inFlight <- chunk{bytes.Clone(buffer[:n]), time.Now().Add(delay)}
		}
	}()
	defer to.Close()
	for c := range inFlight {
		time.Sleep(time.Until(c.due))
		if _, err := to.Write(c.data); err != nil {
			from.Close() // which ends the reader
		}
	}
}
