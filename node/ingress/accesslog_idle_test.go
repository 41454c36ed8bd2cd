package ingress

import (
	"testing"
	"testing/synctest"
	"time"
)

type writes chan string

func (w writes) Write(p []byte) (int, error) {
	w <- string(p)
	return len(p), nil
}

func TestAccessLogHasNoTimerWhileItIsEmpty(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		out := make(writes, 2)
		l := newLines(out)
		go l.run(t.Context())
		for range 2 {
			time.Sleep(time.Minute + linesWait/3)
			if l.due.Stop() {
				t.Error("the timer runs although the buffer is empty")
			}
			began := time.Now()
			l.add([]byte("a\n"))
			time.Sleep(linesWait / 2)
			l.add([]byte("b\n"))
			if got := <-out; got != "a\nb\n" || time.Since(began) != linesWait {
				t.Errorf("%q was written after %s", got, time.Since(began))
			}
		}
	})
}
