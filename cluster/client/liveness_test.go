package client

import (
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// freezer is a TCP proxy. While it is locked, it accepts connections and passes no answers on, like a frozen process.
type freezer struct {
	sync.RWMutex
	addr string
}

type frozenWriter struct {
	io.Writer
	by *freezer
}

func (w frozenWriter) Write(p []byte) (int, error) {
	w.by.RLock()
	defer w.by.RUnlock()
	return w.Writer.Write(p)
}

func newFreezer(t *testing.T, target string) *freezer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	f := &freezer{addr: l.Addr().String()}
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", target)
			if err != nil {
				in.Close()
				return
			}
			go func() {
				defer out.Close()
				io.Copy(out, in)
			}()
			go func() {
				defer in.Close()
				io.Copy(frozenWriter{in, f}, out)
			}()
		}
	}()
	return f
}

// threeMasters returns a client that leaves a master only for its silence, and begins with master 0.
func threeMasters(t *testing.T, handle func(master int, w http.ResponseWriter, r *http.Request)) (*Client, []*freezer) {
	c := newCluster(t, "ours")
	var masters []*freezer
	var addrs []string
	for i := range 3 {
		f := newFreezer(t, c.serve(c.identity("m", pki.RoleMaster).ServerTLS(), func(w http.ResponseWriter, r *http.Request) { handle(i, w, r) }))
		masters, addrs = append(masters, f), append(addrs, f.addr)
	}
	k, err := New(Config{Addrs: addrs, TLS: c.identity("n1", pki.RoleNode).ClientTLS(pki.RoleMaster, "")})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(k.Close)
	k.answerTime, k.maxSilence, k.masterSilence = time.Hour, time.Hour, 100*time.Millisecond
	begin(k, addrs[0])
	return k, masters
}

func TestWatchLeavesAFrozenMaster(t *testing.T) {
	k, masters := threeMasters(t, func(master int, w http.ResponseWriter, r *http.Request) {
		io.WriteString(w, `{"index":1,"op":"synced"}`+"\n")
		if master != 0 {
			io.WriteString(w, `{"index":2,"op":"bookmark"}`+"\n")
		}
		http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	freeze := sync.OnceFunc(func() {
		masters[0].Lock()
		t.Cleanup(masters[0].Unlock)
	})
	err := k.Watch(within(t, time.Minute), WatchOptions{}, func(e object.WatchEvent) error {
		freeze()
		if e.Index == 2 {
			return io.EOF
		}
		return nil
	})
	if err != io.EOF {
		t.Fatal(err)
	}
	// The commands of an operator in the pods of a dead node miss their deadlines at healthy masters.
	k.masters.failed(masters[1].addr, false)
	k.masters.failed(masters[2].addr, false)
	if order := k.masters.order(false); order[0] == masters[0].addr {
		t.Errorf("the client begins with the frozen master again: %v", order)
	}
}

func TestPassingSilenceEndsNoRequestThatCannotMove(t *testing.T) {
	for name, x := range map[string]struct {
		frozen int
		once   bool
	}{"all masters are silent": {3, false}, "it must not be repeated": {1, true}} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			k, masters := threeMasters(t, func(int, http.ResponseWriter, *http.Request) { requests.Add(1) })
			k.ping(t.Context(), masters[0].addr) // opens the connection
			for _, m := range masters[:x.frozen] {
				m.Lock()
			}
			time.AfterFunc(4*k.masterSilence, masters[0].Unlock)
			for _, m := range masters[1:x.frozen] {
				defer m.Unlock()
			}
			err := k.request(within(t, time.Minute), call{method: http.MethodPost, path: "/v1/plans", once: x.once}, nil, nil)
			if err != nil || requests.Load() != 1 {
				t.Errorf("the request was sent %d times, and returned %v", requests.Load(), err)
			}
		})
	}
}

func TestBusyMasterIsNotSilent(t *testing.T) {
	k, masters := threeMasters(t, func(_ int, _ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
	k.masterSilence = time.Minute
	if !k.ping(within(t, time.Minute), masters[0].addr) || k.livenessOf(masters[0].addr).isSilent([]string{masters[1].addr}) {
		t.Error("a master whose handlers take long counts as silent")
	}
}

func TestSecondTryUsesANewConnection(t *testing.T) {
	var used sync.Map
	k, masters := threeMasters(t, func(_ int, w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if _, stalled := used.LoadOrStore(r.RemoteAddr, true); stalled {
			<-r.Context().Done()
		}
		io.WriteString(w, "{}")
	})
	k.masterSilence, k.secondTry = time.Hour, 50*time.Millisecond
	for _, m := range masters {
		begin(k, m.addr)
		k.Content(within(t, time.Minute), "default", "a")
	}
	if _, err := k.Report(within(t, time.Minute), object.Report{Node: "n1"}); err != nil {
		t.Error(err)
	}
}
