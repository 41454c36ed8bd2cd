package relay

import (
	"bufio"
	"encoding/gob"
	"io"
	"net/http"
	"runtime"
)

// Protocol is the value of the Upgrade header that opens a relay.
const Protocol = "berth-relay"

// message is a request or its answer.
type message struct {
	ID          uint64 // an answer has that of its request
	Method, URI string // of a request
	Status      int    // of an answer
	Header      []string
	Body        []byte
}

// flatten returns a header as alternating names and values, which gob encodes much faster than a map.
func flatten(h http.Header) []string {
	list := make([]string, 0, 2*len(h))
	for name, values := range h {
		for _, v := range values {
			list = append(list, name, v)
		}
	}
	return list
}

func (m *message) header() http.Header {
	h := make(http.Header, len(m.Header)/2)
	for i := 0; i+1 < len(m.Header); i += 2 {
		h[m.Header[i]] = append(h[m.Header[i]], m.Header[i+1])
	}
	return h
}

// queueLength is how many messages may wait to be sent.
const queueLength = 1024

// send writes the messages of a queue until it is closed, ended is closed, or a write fails.
func send(to io.Writer, queue <-chan *message, ended <-chan struct{}) error {
	buffer := bufio.NewWriterSize(to, 64<<10)
	encoder := gob.NewEncoder(buffer)
	for {
		select {
		case <-ended:
			return nil
		case m, open := <-queue:
			if !open {
				return nil
			}
			if err := encoder.Encode(m); err != nil {
				return err
			}
		}
		if len(queue) == 0 {
			runtime.Gosched() // goroutines that are about to add messages share this write
		}
		if len(queue) == 0 {
			if err := buffer.Flush(); err != nil {
				return err
			}
		}
	}
}

// receive passes the messages of a connection to each until a read fails.
func receive(from io.Reader, each func(*message)) error {
	decoder := gob.NewDecoder(bufio.NewReaderSize(from, 64<<10))
	for {
		m := new(message)
		if err := decoder.Decode(m); err != nil {
			return err
		}
		each(m)
	}
}
