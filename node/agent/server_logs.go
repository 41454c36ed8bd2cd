package agent

import (
	"cmp"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/accesslog"
	"github.com/berthdev/berth/node/agent/internal/respond"
	"github.com/berthdev/berth/node/runtime/container"
)

func (a *Agent) serveLogs(w http.ResponseWriter, r *http.Request) {
	ref := object.Ref{Kind: object.KindPod, Namespace: r.PathValue("namespace"), Name: r.PathValue("pod")}
	q, err := parseLogQuery(r, ref)
	if err != nil {
		fail(w, err)
		return
	}
	q.Container = r.PathValue("container")
	worker, err := a.workerOf(ref, q.Container)
	if err != nil {
		fail(w, err)
		return
	}
	q.Pod = worker.key
	a.writeLog(w, r, a.cfg.Runtime.Logs(r.Context(), q))
}

func (a *Agent) serveReplacedPods(w http.ResponseWriter, r *http.Request) {
	q, err := parseLogQuery(r, object.Ref{})
	if err != nil {
		fail(w, err)
		return
	}
	pods := a.replaced.List(r.PathValue("namespace"), q.Since)
	if id := r.URL.Query().Get("id"); id != "" {
		pods = slices.DeleteFunc(pods, func(p object.ReplacedPod) bool { return p.ID != id })
	}
	respond.JSON(w, http.StatusOK, object.ReplacedPods{Items: pods})
}

func (a *Agent) serveReplacedLog(w http.ResponseWriter, r *http.Request) {
	q, err := parseLogQuery(r, object.Ref{})
	if err != nil {
		fail(w, err)
		return
	}
	q.Container = r.URL.Query().Get("container")
	a.writeLog(w, r, a.replaced.Logs(r.PathValue("namespace"), r.PathValue("id"), q))
}

func (a *Agent) serveAccessLog(w http.ResponseWriter, r *http.Request) {
	ref := object.Ref{Kind: object.KindIngress, Namespace: r.PathValue("namespace"), Name: r.PathValue("name")}
	q, err := parseLogQuery(r, ref)
	if q.Tail > accesslog.MostTail {
		err = object.Errorf(object.CodeInvalid, ref, "the tail of an access log is limited to %d lines; select more lines by their time", accesslog.MostTail)
	}
	if err != nil {
		fail(w, err)
		return
	}
	if earliest, _ := time.Parse(time.RFC3339Nano, r.URL.Query().Get("earliest")); earliest.After(q.Since) { // the masters set it
		q.Since = earliest
	}
	a.writeLog(w, r, accesslog.Read(r.Context(), cmp.Or(a.cfg.AccessLogs, a.cfg.Dir), ref, q))
}

// parseLogQuery returns the lines that a request selects. ref is for errors.
func parseLogQuery(r *http.Request, ref object.Ref) (container.LogQuery, error) {
	q := container.LogQuery{Follow: flag(r, "follow"), Previous: flag(r, "previous")}
	if s := r.URL.Query().Get("tail"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil || n < 0 {
			return q, object.Errorf(object.CodeInvalid, ref, "tail=%s is not a number of lines", s)
		}
		if q.Tail = n; n == 0 {
			q.Tail = -1
		}
	}
	if s := r.URL.Query().Get("since"); s != "" {
		at, err := time.Parse(time.RFC3339Nano, s)
		if err != nil {
			d, derr := time.ParseDuration(s)
			if derr != nil {
				return q, object.Errorf(object.CodeInvalid, ref, "since=%s is neither a time (2026-01-02T15:04:05Z) nor a duration (10m)", s)
			}
			at = time.Now().Add(-d)
		}
		q.Since = at
	}
	return q, nil
}

// writeLog answers a request with lines, in the form that it asks for.
func (a *Agent) writeLog(w http.ResponseWriter, r *http.Request, lines iter.Seq2[container.LogLine, error]) {
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	text := logText{notes: flag(r, "notes"), times: flag(r, "times")}
	if text.times {
		w.Header().Set(object.LogTimesHeader, "true")
	}
	if text.notes {
		w.Header().Set(object.LogNotesHeader, "true")
	}
	out, follow := &logWriter{w: w, text: text}, flag(r, "follow")
	if follow && text.notes && flag(r, "pings") {
		defer out.ping(r.Context(), idleTime)()
	}
	for line, err := range lines {
		if err != nil {
			if r.Context().Err() != nil || out.refuse(err) {
				return
			}
			a.log.Warn("cannot read the rest of a log", "path", r.URL.Path, "error", err)
			panic(http.ErrAbortHandler) // aborts the connection, so that the client does not take this for the end of the log
		}
		if out.write(line, follow && !line.More) != nil {
			return
		}
	}
}
