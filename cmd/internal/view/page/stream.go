package page

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cmd/internal/view/dashboard"
)

// silence is the longest pause in a stream of cards, so that the page notices a lost connection.
const silence = 10 * time.Second

// cards streams JSON lines {"name": card or null}: first all cards of the selection, then those
// that change.
func (s *Server) cards(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithCancel(r.Context())
	out := newLines(w, r)
	var signs sync.WaitGroup
	signs.Go(func() {
		t := time.NewTicker(silence)
		defer t.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-t.C:
				_ = out.write([]byte("{}")) // if the browser has disconnected, ctx ends
			}
		}
	})
	seen := map[string]sent{}
	_ = s.source.Cards(ctx, selection(r), func(cards map[string]any) error { // the browser reconnects
		line, err := news(seen, cards)
		if err != nil || line == nil {
			return err
		}
		return out.write(line)
	})
	cancel()
	signs.Wait() // nothing may be written after this function returns
	out.close()
}

// selection returns the selection in a request: ?namespace=a&namespace=b&filter=text.
func selection(r *http.Request) dashboard.Selection {
	q := r.URL.Query()
	return dashboard.Selection{Namespaces: q["namespace"], Filter: q.Get("filter")}
}

// head returns only the headline, once. Hidden pages use it instead of a stream, because browsers
// open at most six connections to a host for all tabs together.
func (s *Server) head(w http.ResponseWriter, r *http.Request) {
	enough := errors.New("enough")
	err := s.source.Cards(r.Context(), selection(r), func(cards map[string]any) error {
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(cards["head"]); err != nil {
			return err
		}
		return enough
	})
	if !errors.Is(err, enough) && r.Context().Err() == nil {
		http.Error(w, "The masters have not answered yet.", http.StatusServiceUnavailable)
	}
}

// sent is a card as it was sent to a browser.
type sent struct {
	card any // nil if it cannot be compared
	text []byte
}

// news returns a line with the cards that differ from seen, and updates seen; nil if there are
// none.
func news(seen map[string]sent, cards map[string]any) ([]byte, error) {
	changed := map[string]json.RawMessage{}
	for name, c := range cards {
		was, known := seen[name]
		if !reflect.ValueOf(c).Comparable() {
			c = nil
		} else if known && was.card == c {
			continue // the usual case: unchanged, without encoding it
		}
		b, err := json.Marshal(cards[name])
		if err != nil {
			return nil, err
		}
		if !known || !bytes.Equal(was.text, b) {
			changed[name] = b
		}
		seen[name] = sent{c, b}
	}
	for name := range seen {
		if _, ok := cards[name]; !ok {
			delete(seen, name)
			changed[name] = json.RawMessage("null")
		}
	}
	if len(changed) == 0 {
		return nil, nil
	}
	return json.Marshal(changed)
}

// details streams the sections about an object as JSON lines.
func (s *Server) details(w http.ResponseWriter, r *http.Request) {
	out := newLines(w, r)
	defer out.close()
	send := func(x dashboard.Section) error {
		b, err := json.Marshal(x)
		if err != nil {
			return err
		}
		return out.write(b)
	}
	if err := s.source.Details(r.Context(), r.URL.Query().Get("of"), send); err != nil {
		_ = send(dashboard.Section{Error: true, Text: err.Error()}) // fails if the browser has disconnected
	}
}

// lines writes lines that are sent immediately, compressed if the browser supports that.
type lines struct {
	mu     sync.Mutex
	w      io.Writer
	zip    *gzip.Writer
	answer *http.ResponseController
}

func newLines(w http.ResponseWriter, r *http.Request) *lines {
	w.Header().Set("Content-Type", "application/x-ndjson")
	l := &lines{w: w, answer: http.NewResponseController(w)}
	if strings.Contains(r.Header.Get("Accept-Encoding"), "gzip") {
		w.Header().Set("Content-Encoding", "gzip")
		l.zip, _ = gzip.NewWriterLevel(w, gzip.BestSpeed) // the level is valid
		l.w = l.zip
	}
	return l
}

func (l *lines) write(line []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, err := l.w.Write(append(line, '\n')); err != nil {
		return err
	}
	if l.zip != nil {
		if err := l.zip.Flush(); err != nil {
			return err
		}
	}
	return l.answer.Flush()
}

func (l *lines) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.zip != nil {
		_ = l.zip.Close() // fails if the browser has disconnected
	}
}
