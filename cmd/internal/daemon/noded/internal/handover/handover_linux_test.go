package handover

import (
	"net"
	"path/filepath"
	"testing"
	"time"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestOfferOutlivesAFailedSuccessor(t *testing.T) {
	const used, unused, closed = "127.0.0.1:0", "127.0.0.2:0", "127.0.0.3:0"
	path := filepath.Join(t.TempDir(), "s")
	var old, failed, next Sockets
	first, second := must(old.ListenTCP(used)), must(old.ListenTCP(unused))
	must(old.ListenUDP(closed)).Close()
	offer, released := must(old.Offer(path)), make(chan error)
	go func() { released <- offer.Wait(t.Context(), func() error { return nil }) }()
	waiting := must(net.Dial("tcp", first.Addr().String()))
	defer waiting.Close()

	for _, s := range []*Sockets{&failed, &next} {
		if err := s.Take(path); err != nil || len(s.Inherited()) != 2 {
			t.Fatalf("inherited %v: %v", s.Inherited(), err)
		}
		failed.Close()
	}
	l := must(next.ListenTCP(used))
	defer l.Close()
	next.Release()
	if err := <-released; err != nil {
		t.Fatal(err)
	}
	first.Close()
	second.Close()
	_ = l.SetDeadline(time.Now().Add(time.Minute))
	must(l.Accept()).Close()
	if c, err := net.Dial("tcp", second.Addr().String()); err == nil {
		c.Close()
		t.Error("a socket that the successor does not use is still open")
	}
}
