// Command app is a site that stores each item as a file in /uploads and as a row in PostgreSQL.
//
//	POST /items   stores the form field "item"
//	GET  /        returns the newest item
//
// With the argument "migrate", it creates its table and exits.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"log"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"
)

const (
	uploads      = "/uploads"
	queryTimeout = 4 * time.Second
	schema       = "CREATE TABLE IF NOT EXISTS items (id bigserial PRIMARY KEY, item text NOT NULL, file text NOT NULL)"
)

type site struct {
	primary, replicas *pgxpool.Pool
}

func main() {
	s := site{primary: openPool("DATABASE_URL"), replicas: openPool("DATABASE_READ_URL")}
	if len(os.Args) > 1 && os.Args[1] == "migrate" {
		if _, err := s.primary.Exec(context.Background(), schema); err != nil {
			log.Fatal(err)
		}
		return
	}
	handle("POST /items", s.store)
	handle("GET /{$}", s.newest)
	handle("GET /health", health)

	stopping, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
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

func openPool(variable string) *pgxpool.Pool {
	pool, err := pgxpool.New(context.Background(), os.Getenv(variable))
	if err != nil {
		log.Fatalf("%s: %v", variable, err)
	}
	return pool
}

func handle(pattern string, answer func(*http.Request) ([]byte, error)) {
	http.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
		body, err := answer(r)
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = w.Write(body) // the client may have left
	})
}

// store writes the file first, so that no row refers to a missing file.
func (s site) store(r *http.Request) ([]byte, error) {
	item, file := r.FormValue("item"), rand.Text()
	if err := writeUpload(file, item); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(r.Context(), queryTimeout)
	defer cancel()
	_, err := s.primary.Exec(ctx, "INSERT INTO items (item, file) VALUES ($1, $2)", item, file)
	return nil, err
}

func writeUpload(name, content string) error {
	file, err := os.Create(filepath.Join(uploads, name))
	if err != nil {
		return err
	}
	_, err = file.WriteString(content)
	return errors.Join(err, file.Sync(), file.Close())
}

// newest asks a replica if the primary fails, so that the page also works during a switchover.
func (s site) newest(r *http.Request) ([]byte, error) {
	file, err := newestFile(r.Context(), s.primary)
	if err != nil {
		file, err = newestFile(r.Context(), s.replicas)
	}
	if errors.Is(err, pgx.ErrNoRows) {
		return []byte("There are no items yet."), nil
	}
	if err != nil {
		return nil, err
	}
	return os.ReadFile(filepath.Join(uploads, file))
}

func newestFile(ctx context.Context, db *pgxpool.Pool) (file string, err error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	err = db.QueryRow(ctx, "SELECT file FROM items ORDER BY id DESC LIMIT 1").Scan(&file)
	return file, err
}

// health checks this pod's mount. It leaves out the database, whose failover would make all pods unready at once.
func health(*http.Request) ([]byte, error) {
	_, err := os.Stat(uploads)
	return nil, err
}
