package main

import (
	"io"
	"log"
	"net"
	"net/http"
)

// serveHTTP answers on port 7080: /events is a stream that never ends, /resolve/NAME looks up a name, /files/PATH
// reads a file, and any other path repeats the body.
func serveHTTP() {
	http.HandleFunc("/events", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	http.HandleFunc("/resolve/{name}", func(w http.ResponseWriter, r *http.Request) {
		if _, err := net.LookupHost(r.PathValue("name")); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	http.Handle("/files/", http.FileServer(http.Dir("/")))
	http.HandleFunc("/", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = w.Write(body)
	})
	log.Fatal(http.ListenAndServe(":7080", nil))
}
