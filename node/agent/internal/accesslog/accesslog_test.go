package accesslog

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/ingress"
	"github.com/berthdev/berth/node/runtime/container"
)

var site = object.Ref{Namespace: "shop", Name: "site"}

// request returns a line that is identified by its second.
func request(ingress string, second int64) string {
	const forged = `/,\"ingress\":\"shop/site\"`
	return fmt.Sprintf(`{"time":%q,"path":"%s","ingress":%q}`+"\n", time.Unix(second, 0).UTC().Format(time.RFC3339), forged, ingress)
}

func appendTo(t *testing.T, path, text string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err == nil {
		_, err = f.WriteString(text)
	}
	if err := errors.Join(err, f.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestReadAcrossFiles(t *testing.T) {
	dir := t.TempDir()
	own := ingress.LogFile(dir+"/access.log", 1, 5)
	filler := strings.Repeat(request("shop/site-2", 0), 7000) // more than half of a file
	for _, second := range []int64{1, 2, 4} {
		if _, err := io.WriteString(own, filler+request("shop/site", second)); err != nil {
			t.Fatal(err)
		}
		for rotated := time.Now().UnixMilli(); time.Now().UnixMilli() == rotated; { // files are named by the millisecond
			runtime.Gosched()
		}
	}
	own.Close()
	appendTo(t, dir+"/stand-in.log", request("shop/site", 3))
	torn := func(ingress string) string { return strings.TrimSuffix(request(ingress, 9), "}\n") }
	appendTo(t, dir+"/access.log", torn("bank/site")+request("shop/site", 5)+torn("shop/site")+request("bank/site", 9)+torn("shop/site"))

	for want, q := range map[string]container.LogQuery{"12345": {}, "2345": {Tail: 4}, "5": {Tail: 1}, "": {Tail: -1}, "345": {Since: time.Unix(3, 0)}} {
		var got strings.Builder
		for line, err := range Read(t.Context(), dir, site, q) {
			if err != nil || line.Text+"\n" != request("shop/site", line.Time.Unix()) {
				t.Fatalf("got %q, %v", line.Text, err)
			}
			fmt.Fprint(&got, line.Time.Unix())
		}
		if got.String() != want {
			t.Errorf("%+v: got %s, want %s", q, &got, want)
		}
	}
}

func TestFollowAcrossARotation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := t.TempDir() + "/access.log"
		second := request("shop/site", 2)
		appendTo(t, path, request("shop/site", 1)+second[:20])
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		var got []int64
		var reader sync.WaitGroup
		reader.Go(func() {
			for line := range Read(ctx, filepath.Dir(path), site, container.LogQuery{Follow: true}) {
				got = append(got, line.Time.Unix())
			}
		})
		synctest.Wait()
		appendTo(t, path, second[20:])
		if err := os.Rename(path, path+".old"); err != nil {
			t.Fatal(err)
		}
		appendTo(t, path, request("shop/site", 3))
		reader.Wait()
		if !slices.Equal(got, []int64{1, 2, 3}) {
			t.Errorf("got the lines %v", got)
		}
	})
}
