// Command guestbook is the application of several drills. It stores each item as a file and as a row.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/jackc/pgx/v5"
)

const uploads = "/uploads"

func main() {
	handleFaults()
	handle("GET /{$}", func(*http.Request) ([]string, error) { return []string{os.Getenv("API_KEY")}, nil })
	handle("POST /items", store)
	handle("GET /rows", func(r *http.Request) ([]string, error) { return query(r.Context(), "SELECT name FROM items") })
	handle("GET /files", files)

	stopping, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	server := &http.Server{Addr: ":8080"}
	go func() {
		if err := server.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
			log.Fatal(err)
		}
	}()
	<-stopping.Done()
	if err := server.Shutdown(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func handle(pattern string, answer func(*http.Request) ([]string, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		lines, err := answer(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		for _, line := range lines {
			fmt.Fprintln(w, line)
		}
	})
}

// store renames a complete file into place, as an application must for a live backup.
func store(r *http.Request) ([]string, error) {
	item := filepath.Base(r.FormValue("item"))
	temporary := filepath.Join(uploads, "."+item)
	if err := os.WriteFile(temporary, []byte(item), 0o644); err != nil {
		return nil, err
	}
	if err := os.Rename(temporary, filepath.Join(uploads, item)); err != nil {
		return nil, err
	}
	return query(r.Context(), "INSERT INTO items VALUES ($1) RETURNING name", item)
}

// files returns the contents of the uploads.
func files(*http.Request) (contents []string, _ error) {
	paths, err := filepath.Glob(uploads + "/item-*")
	for _, path := range paths {
		content, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		contents = append(contents, string(content))
	}
	return contents, err
}

// query neither keeps its connection nor retries, so that the client sees each outage of the database.
func query(ctx context.Context, sql string, args ...any) ([]string, error) {
	db, err := pgx.Connect(ctx, os.Getenv("DATABASE_URL"))
	if err != nil {
		return nil, err
	}
	defer db.Close(ctx)
	rows, err := db.Query(ctx, sql, args...)
	if err != nil {
		return nil, err
	}
	return pgx.CollectRows(rows, pgx.RowTo[string])
}
