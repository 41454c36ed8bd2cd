package main

import (
	"bytes"
	"errors"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"os/exec"
	"runtime/debug"
	"time"
)

// handleFaults adds the routes through which the application misbehaves. With FAULT=errors, half of the requests for /cart
// fail once the rollout is long over.
func handleFaults() {
	if len(os.Args) > 1 { // the worker of /report
		log.Fatal(len(bytes.Repeat([]byte("x"), 1<<30)))
	}
	started := time.Now()
	handle("GET /cart", func(*http.Request) ([]string, error) {
		if os.Getenv("FAULT") != "errors" || time.Since(started) < 2*time.Minute || rand.N(2) == 0 {
			return []string{"empty"}, nil
		}
		log.Printf("Traceback of the cart:\n%s", debug.Stack())
		return nil, errors.New("the cart is broken")
	})
	handle("GET /report", func(*http.Request) ([]string, error) { return nil, exec.Command(os.Args[0], "worker").Run() })

	const marker = uploads + "/.crash"
	handle("GET /crash", func(*http.Request) ([]string, error) { return nil, os.WriteFile(marker, nil, 0o644) })
	crashIfMarked := func() {
		if _, err := os.Stat(marker); err == nil && os.Getenv("FAULT") == "crashes" {
			log.Fatal("the key ", os.Getenv("API_KEY"), " was refused")
		}
	}
	crashIfMarked() // a new pod must not be ready for long enough to count as available
	go func() {
		for range time.Tick(time.Second) {
			crashIfMarked()
		}
	}()
}
