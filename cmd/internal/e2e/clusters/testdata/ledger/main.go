// Command ledger is the site of the lab's tests. It confirms an item only after it has synced it to its volume.
package main

import (
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
)

const file = "/data/items"

func main() {
	http.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "ok") })
	http.HandleFunc("GET /items", func(w http.ResponseWriter, r *http.Request) { http.ServeFile(w, r, file) })
	http.HandleFunc("POST /items", func(w http.ResponseWriter, r *http.Request) {
		if err := add(r.FormValue("item")); err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
		}
	})
	log.Fatal(http.ListenAndServe(":8080", nil))
}

func add(item string) error {
	f, err := os.OpenFile(file, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = fmt.Fprintln(f, item)
	return errors.Join(err, f.Sync(), f.Close())
}
