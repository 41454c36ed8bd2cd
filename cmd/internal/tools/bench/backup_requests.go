package main

import (
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// backupRequests counts the requests that the masters and the node make to an S3 store in one run, for a volume with
// many directories. A backup expires in each measured run.
func backupRequests(b *bed) error {
	s3, err := restictest.LaunchS3("127.0.0.1:0", filepath.Join(b.tmp, "s3"), b.tmp)
	if err != nil {
		return err
	}
	defer s3.Stop()
	var requests atomic.Int64
	proxy, err := countRequests(b.at.subnet, s3.Endpoint, &requests)
	if err != nil {
		return err
	}
	defer proxy.Close()
	store := fmt.Sprintf("s3 {\nendpoint = %q\nbucket = %q\n}", "http://"+proxy.Addr, s3.Bucket)
	x, err := newBackupBench(b, fmt.Appendf(nil, backedUp, s3.AccessKeyID, s3.SecretAccessKey, store))
	if err != nil {
		return err
	}
	for i := range 10_000 {
		if err := errors.Join(os.Mkdir(x.file(i), 0o700), os.WriteFile(filepath.Join(x.file(i), "rows"), fmt.Append(nil, i), 0o600)); err != nil {
			return err
		}
	}
	measure := func(name string, goal float64, prepare func() error) error {
		for range 5 { // the retention keeps three
			if err := prepare(); err != nil {
				return err
			}
			requests.Store(0)
			if _, err := b.run("backup", "run"); err != nil {
				return err
			}
		}
		b.figures = append(b.figures, Figure{Name: "backup of 10,000 directories, " + name, Value: float64(requests.Load()), Unit: "requests", Goal: goal})
		return nil
	}
	if err := measure("unchanged", 99, func() error { return nil }); err != nil {
		return err
	}
	return measure("one file changed", 0, func() error { return os.WriteFile(filepath.Join(x.file(0), "rows"), []byte(rand.Text()), 0o600) })
}

// countRequests starts a proxy for an endpoint at this machine's address in the subnet of a development cluster.
func countRequests(subnet, endpoint string, requests *atomic.Int64) (*http.Server, error) {
	prefix, badSubnet := netip.ParsePrefix(subnet)
	target, badEndpoint := url.Parse(endpoint)
	if err := errors.Join(badSubnet, badEndpoint); err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", netip.AddrPortFrom(prefix.Addr().Next(), 0).String())
	if err != nil {
		return nil, err
	}
	forward := httputil.NewSingleHostReverseProxy(target)
	server := &http.Server{Addr: listener.Addr().String(), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		forward.ServeHTTP(w, r)
	})}
	go func() { _ = server.Serve(listener) }()
	return server, nil
}
