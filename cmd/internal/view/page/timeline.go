package page

import (
	"encoding/json"
	"net/http"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/timeline"
)

const mostHours = 24

// subjectOf returns the workload or ingress that a request names. Otherwise it answers with an error.
func subjectOf(w http.ResponseWriter, r *http.Request) (object.Ref, bool) {
	of, err := object.ParseRef(r.URL.Query().Get("of"))
	if err != nil || !timeline.HasPage(of.Kind) || !object.IsName(of.Namespace) {
		http.Error(w, "Only workloads and ingresses have a page. Its address ends like ?page=deployment/default/web.", http.StatusNotFound)
		return of, false
	}
	return of, true
}

// timeline returns the page of an object: ?of=REF&hours=N&width=PIXELS.
func (s *Server) timeline(w http.ResponseWriter, r *http.Request) {
	of, ok := subjectOf(w, r)
	if !ok {
		return
	}
	hours, err := strconv.Atoi(r.URL.Query().Get("hours"))
	if err != nil || hours < 1 || hours > mostHours {
		hours = mostHours
	}
	width, _ := strconv.Atoi(r.URL.Query().Get("width")) // charts have a minimum
	page, err := s.source.Timeline(r.Context(), timeline.Query{Of: of, Span: time.Duration(hours) * time.Hour, Width: width})
	if err != nil {
		http.Error(w, "The page cannot be shown: "+err.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(page) // fails if the browser has disconnected
}

// logs streams the entries of a log as JSON lines: ?of=REF&container=NAME&search=TEXT&at=TIME.
func (s *Server) logs(w http.ResponseWriter, r *http.Request) {
	of, ok := subjectOf(w, r)
	if !ok {
		return
	}
	q := r.URL.Query()
	at, _ := time.Parse(time.RFC3339Nano, q.Get("at")) // without it, the log is followed
	out := newLines(w, r)
	defer out.close()
	s.source.Logs(r.Context(), timeline.LogQuery{Of: of, Container: q.Get("container"), Search: q.Get("search"), At: at}, func(e timeline.LogEntry) {
		if line, err := json.Marshal(e); err == nil {
			_ = out.write(line) // if the browser has disconnected, the context ends
		}
	})
}
