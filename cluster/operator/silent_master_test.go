package operator_test

import (
	"context"
	"io"
	"net"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/operator"
)

// silencer passes connections on to masters. The first master that the client uses loses all that it sends after the
// TLS handshake, and closes no connection.
type silencer struct {
	choose sync.Once
	silent string
}

func (s *silencer) listen(t *testing.T, master string) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			in, err := l.Accept()
			if err != nil {
				return
			}
			s.choose.Do(func() { s.silent = master })
			go s.pass(t.Context(), in, master)
		}
	}()
	return l.Addr().String()
}

func (s *silencer) pass(ctx context.Context, in net.Conn, master string) {
	defer in.Close()
	out, err := net.Dial("tcp", master)
	if err != nil {
		return
	}
	defer out.Close()
	go io.Copy(out, in)
	if master == s.silent {
		handshake := make([]byte, 64<<10) // a server of TLS 1.3 sends its part with one write
		n, _ := out.Read(handshake)
		in.Write(handshake[:n])
	} else {
		go io.Copy(in, out)
	}
	<-ctx.Done()
}

// The silent master has taken the only work item with it.
//
//tier:long
func TestOperatorLeavesASilentMaster(t *testing.T) {
	t.Parallel()
	c := withDatabases(t, 3)
	create(t, c, shopDB)
	var masters silencer
	var addresses []string
	for _, address := range c.Addresses() {
		addresses = append(addresses, masters.listen(t, address))
	}
	ctx, cancel := context.WithTimeout(t.Context(), object.WorkLease-10*time.Second)
	defer cancel()
	k := c.ClientOf(c.Identity("operator", object.RoleUser), addresses...)
	err := operator.Run(ctx, k, "db", func(ctx context.Context, db *operator.Instance[database]) error {
		db.RequeueAfter = time.Second
		short, stop := context.WithTimeout(ctx, 3*time.Second)
		defer stop()
		if _, err := db.Exec(short, db.Member("members", 1), "echo", "1"); err == nil {
			cancel()
		}
		return nil
	})
	if err != nil || ctx.Err() != context.Canceled {
		t.Fatalf("the operator has run no command before the end of the lost lease: %v", err)
	}
}
