// Command app is the web server in the image of the comparisons with Kubernetes. It listens on port 8080, reports
// how it is probed, and finishes its requests after SIGTERM.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

// readiness answers probes, and remembers the latest one.
type readiness struct {
	mu       sync.Mutex
	unready  bool
	reported bool // This is the value of unready at the latest probe.
	changed  time.Time
	header   http.Header
}

func (s *readiness) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch r.URL.Path {
	case "/ready":
		s.header = r.Header.Clone()
		s.header.Set("Host", r.Host)
		if s.reported != s.unready {
			s.reported, s.changed = s.unready, time.Now()
		}
		if s.unready {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	case "/toggle":
		s.unready = !s.unready
		fmt.Fprintln(w, s.unready)
	case "/changed": // This is the time at which a probe first got the current answer.
		fmt.Fprintln(w, s.changed.UnixMicro())
	case "/probed": // The query names a header of the latest probe.
		fmt.Fprintln(w, s.header.Get(r.URL.RawQuery))
	}
}

func main() {
	name, err := os.Hostname()
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintln(w, name, os.Getenv("V"))
	})
	http.HandleFunc("/peer", func(w http.ResponseWriter, r *http.Request) {
		host, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprintln(w, host)
	})
	http.Handle("/moved", http.RedirectHandler("/ready", http.StatusFound))
	var probes readiness
	for _, path := range []string{"/ready", "/toggle", "/changed", "/probed"} {
		http.Handle(path, &probes)
	}

	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	server := &http.Server{Addr: ":8080"}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-ctx.Done()
	if err := server.Shutdown(context.Background()); err != nil {
		log.Fatal(err)
	}
}
