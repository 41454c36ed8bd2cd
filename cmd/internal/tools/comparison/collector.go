package main

import (
	"bufio"
	"maps"
	"net"
	"strings"
	"sync"
	"time"
)

// observations has the values that the containers of one case have reported for each key, in order.
type observations map[string][]string

// collector receives lines of the form "CASE.KEY VALUE" from containers.
type collector struct {
	mu     sync.Mutex
	byCase map[string]observations
}

// serve returns when the listener is closed. It reads one connection at a time, to keep the order of the values.
func (c *collector) serve(listener net.Listener) {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		_ = conn.SetDeadline(time.Now().Add(10 * time.Second)) // If this fails, the read fails too.
		if line, err := bufio.NewReader(conn).ReadString('\n'); err == nil {
			c.add(strings.TrimSuffix(line, "\n"))
		}
		conn.Close()
	}
}

func (c *collector) add(line string) {
	fullKey, value, _ := strings.Cut(line, " ")
	name, key, _ := strings.Cut(fullKey, ".")
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byCase[name] == nil {
		c.byCase[name] = observations{}
	}
	c.byCase[name][key] = append(c.byCase[name][key], value)
}

// seen returns what a case has reported so far.
func (c *collector) seen(name string) observations {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.byCase[name])
}
