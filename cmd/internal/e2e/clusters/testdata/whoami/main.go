// Command whoami is the stateless site of the drills. It answers with its release, node and pod, and with an ID that
// differs for each process.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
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
	server := &http.Server{Addr: ":8080"}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-stopped.Done()
	if err := server.Shutdown(context.Background()); err != nil {
		log.Fatal(err)
	}
}
