package agent

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// logWriter writes a log as the answer to a request.
type logWriter struct {
	mu    sync.Mutex
	w     http.ResponseWriter
	text  logText
	begun bool
}

func (l *logWriter) write(line container.LogLine, flush bool) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.send(l.text.format(line), flush)
}

func (l *logWriter) send(b []byte, flush bool) error {
	l.begun = true
	if _, err := l.w.Write(b); err != nil || !flush {
		return err
	}
	_ = http.NewResponseController(l.w).Flush() // the next write fails, too
	return nil
}

// refuse answers with an error, and reports whether that was still possible.
func (l *logWriter) refuse(err error) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.begun {
		return false
	}
	l.begun = true
	fail(l.w, err)
	return true
}

// ping writes an empty note between lines at every interval, because load balancers close idle connections.
// The function that it returns ends that.
func (l *logWriter) ping(ctx context.Context, interval time.Duration) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var pings sync.WaitGroup
	pings.Go(func() {
		for sleep(ctx, interval) {
			l.mu.Lock()
			if l.text.within == "" {
				_ = l.send([]byte{object.LogNote, '\n'}, true) // the request ends with its connection
			}
			l.mu.Unlock()
		}
	})
	return func() {
		cancel()
		pings.Wait()
	}
}
