// Command writer appends its identity to a log a hundred times a second, and serves that identity over HTTP. It records
// its stop signal and continues, so only a kill ends it. With the argument "check", it only exits, for command probes.
package main

import (
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"
)

func main() {
	if os.Args[1] == "check" {
		return
	}
	identity := fmt.Sprintf("%s/%d", os.Getenv("BERTH_NODE"), time.Now().UnixNano())
	file, err := os.OpenFile(os.Args[1], os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		log.Fatal(err)
	}
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGUSR1)
	http.HandleFunc("/", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, identity) })
	go func() { log.Fatal(http.ListenAndServe(":8080", nil)) }()
	for {
		fmt.Fprintln(file, identity)
		select {
		case <-stop:
			fmt.Fprintln(file, identity, "signalled")
		case <-time.After(10 * time.Millisecond):
		}
	}
}
