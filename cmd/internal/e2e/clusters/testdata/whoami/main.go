// Command whoami is the stateless site of the drills. It answers with its release, node and pod, and with an ID that
// differs for each process.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync"
	"syscall"
)

func main() {
	process := rand.Text()[:8]
	http.HandleFunc("GET /{$}", func(w http.ResponseWriter, r *http.Request) {
		log.Println("request from", r.RemoteAddr)
		fmt.Fprintf(w, "release=%s node=%s pod=%s process=%s", os.Getenv("RELEASE"), os.Getenv("NODE"), os.Getenv("POD"), process)
	})
	stopped, cancel := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer cancel()
	listener, err := net.Listen("tcp", ":8080")
	if err != nil {
		log.Fatal(err)
	}
	context.AfterFunc(stopped, func() { listener.Close() })

	// Server.Shutdown would drop a request that arrives afterwards on a connection that it has already accepted.
	var open sync.WaitGroup
	server := &http.Server{ConnState: func(_ net.Conn, state http.ConnState) {
		switch state {
		case http.StateNew:
			open.Add(1)
		case http.StateClosed:
			open.Done()
		}
	}}
	if err := server.Serve(listener); !errors.Is(err, net.ErrClosed) {
		log.Fatal(err)
	}
	server.SetKeepAlivesEnabled(false) // closes the idle connections
	open.Wait()
}
