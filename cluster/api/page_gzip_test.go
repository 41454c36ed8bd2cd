package api_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"testing"
)

func TestLongListsAreCompressed(t *testing.T) {
	w := newWorld(t, "m1", "m2")
	admin := w.identity("admin", "admin")
	for i := range 600 {
		w.write(configMap("default", fmt.Sprint("c", i), nil))
	}
	for _, addr := range w.addrs { // the second master forwards
		_, plain, _ := w.raw(admin, addr, "GET", "/v1/config_maps", nil, "Accept-Encoding", "identity, gzip;q=0")
		_, zipped, header := w.raw(admin, addr, "GET", "/v1/config_maps", nil, "Accept-Encoding", "br, gzip")
		r, err := gzip.NewReader(bytes.NewReader(zipped))
		if err != nil || header.Get("Content-Encoding") != "gzip" {
			t.Fatalf("%v with the header %v", err, header)
		}
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, plain) || len(zipped) > len(plain)/5 {
			t.Errorf("%d bytes expand to %d with the error %v; the plain list has %d", len(zipped), len(got), err, len(plain))
		}
	}
}
