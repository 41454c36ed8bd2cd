package api

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/audit"
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
)

const auditPath = "/v1/audit"

// maxEntries is the largest limit of a query, since they are held in memory.
const maxEntries = 10_000

// silentMaster is how long another master may search without sending an entry.
const silentMaster = 30 * time.Second

// isEntryVisible reports whether a client may read an entry of the audit trail: its own, and those
// about objects that it may read. It removes other objects from the entry.
func isEntryVisible(r caller.Reader, e *object.AuditEntry) bool {
	if r.May.All() || r.Who.Role == object.RolePlanner {
		return true
	}
	all := len(e.Objects)
	e.Objects = slices.DeleteFunc(slices.Clone(e.Objects), func(o object.Ref) bool { return !r.May.ReadsPlanned(o) })
	if len(e.Objects) < all {
		e.Total, e.Message, e.Detail = max(e.Total, all), r.May.Text(e.Message), ""
	}
	return len(e.Objects) > 0 || e.Who == r.Who.Author()
}

// getAudit returns the entries of all masters, ordered by time. To another master it returns only
// its own.
func (s *Server) getAudit(w http.ResponseWriter, r *http.Request) error {
	q, err := auditQuery(r.URL.Query())
	if err != nil {
		return err
	}
	if s.Audit == nil {
		return object.Errorf(object.CodeUnavailable, object.Ref{}, "master %s keeps no audit trail", s.Name)
	}
	ctx, stop := s.untilClosing(r.Context())
	defer stop()
	reads := s.reader(ctx)
	who := reads.Who
	own := s.Audit.Read(ctx, q, func(e *object.AuditEntry) bool { return isEntryVisible(reads, e) })
	entries := own.Entries()
	var others []*remoteTrail
	if !forwarded(r) {
		sources := []iter.Seq[*object.AuditEntry]{entries}
		for _, m := range s.Cluster.Masters() {
			if m.Name != s.Name {
				t := s.askTrail(ctx, m, who, r.URL.RawQuery)
				others, sources = append(others, t), append(sources, t.entries)
			}
		}
		entries = audit.Last(audit.Merge(sources...), q.Limit)
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := bufio.NewWriterSize(w, serve.ChunkSize)
	lines := json.NewEncoder(out)
	for e := range entries {
		if lines.Encode(e) != nil {
			return nil // the client has gone
		}
	}
	if ctx.Err() != nil {
		panic(http.ErrAbortHandler) // the client must not take this for the whole answer
	}
	end := object.AuditEnd{Complete: true, Gaps: own.Gaps()}
	for _, t := range others {
		end.Gaps = append(end.Gaps, t.gaps...)
	}
	end.Complete = !slices.ContainsFunc(end.Gaps, func(g object.AuditGap) bool { return g.Away })
	_ = lines.Encode(end) // the client sees that it is missing
	_ = out.Flush()
	return nil
}

// auditQuery parses the parameters of a request and reports all mistakes at once.
func auditQuery(v url.Values) (object.AuditQuery, error) {
	q := object.AuditQuery{Who: v.Get("who"), Namespace: v.Get("namespace"), Action: v.Get("action")}
	var wrong object.Diagnostics
	mistake := func(name string, err error) {
		if err != nil {
			wrong = append(wrong, object.Diagnostic{Severity: object.SeverityError, Path: name, Summary: fmt.Sprintf("%s: %v", name, err)})
		}
	}
	moment := func(name string, to *time.Time) {
		if text := v.Get(name); text != "" {
			var err error
			if *to, err = time.Parse(time.RFC3339Nano, text); err != nil {
				mistake(name, fmt.Errorf("%q is not a time such as 2026-01-02T15:04:05Z", brief.Quote(text)))
			}
		}
	}
	moment("since", &q.Since)
	moment("until", &q.Until)
	var err error
	q.Object, err = object.ParseAuditObject(v.Get("object"))
	mistake("object", err)
	if text := v.Get("refused"); text != "" {
		if q.Refused, err = strconv.ParseBool(text); err != nil {
			mistake("refused", fmt.Errorf("%q is neither true nor false", brief.Quote(text)))
		}
	}
	if text := v.Get("limit"); text != "" {
		if q.Limit, err = strconv.Atoi(text); err != nil || q.Limit < 1 || q.Limit > maxEntries {
			mistake("limit", fmt.Errorf("%q is not a number from 1 to %d", brief.Quote(text), maxEntries))
		}
	}
	if len(wrong) == 0 {
		return q, nil
	}
	e := &object.Error{Code: object.CodeInvalid, Message: wrong[0].Summary, Diagnostics: wrong}
	if len(wrong) > 1 {
		e.Message = fmt.Sprintf("%d parameters are wrong; the first: %s", len(wrong), e.Message)
	}
	return q, e
}

// remoteTrail is the response of another master.
type remoteTrail struct {
	master string
	found  chan *object.AuditEntry
	gaps   []object.AuditGap // valid when entries has ended
	cancel context.CancelCauseFunc
}

// askTrail requests the entries of another master that the identity may read.
func (s *Server) askTrail(ctx context.Context, m object.Master, who caller.Identity, query string) *remoteTrail {
	ctx, cancel := context.WithCancelCause(ctx)
	t := &remoteTrail{master: m.Name, found: make(chan *object.AuditEntry, 256), cancel: cancel}
	go func() {
		defer close(t.found)
		gaps, err := s.readTrail(ctx, m, who, query, t.found)
		if cause := context.Cause(ctx); err != nil && cause != nil {
			err = cause
		}
		if err != nil {
			gaps = append(gaps, object.AuditGap{Master: m.Name, Reason: err.Error(), Away: true})
		}
		t.gaps = gaps
	}()
	return t
}

// entries yields the entries of the master until its response ends or it sends nothing for too
// long.
func (t *remoteTrail) entries(yield func(*object.AuditEntry) bool) {
	defer t.cancel(nil)
	silence := time.NewTimer(silentMaster)
	defer silence.Stop()
	for {
		silence.Reset(silentMaster)
		select {
		case e, ok := <-t.found:
			if !ok || !yield(e) {
				return
			}
		case <-silence.C:
			t.cancel(fmt.Errorf("it has sent nothing for %s", object.Duration(silentMaster)))
			for range t.found { // until the reader has ended
			}
			return
		}
	}
}

// readTrail sends the entries of a master to found. It returns the gaps that the master reports.
func (s *Server) readTrail(ctx context.Context, m object.Master, who caller.Identity, query string, found chan<- *object.AuditEntry) ([]object.AuditGap, error) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+m.API+auditPath+"?"+query, nil)
	if err != nil {
		return nil, err
	}
	r.Header.Set(object.FormatHeader, strconv.Itoa(object.Format))
	r.Header.Set(forwardedHeader, s.Name)
	setSender(r.Header, who)
	resp, err := s.transport(object.RoleMaster, m.Name).RoundTrip(r)
	if err != nil {
		return nil, fmt.Errorf("it does not answer: %w", err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		var f serve.Failure
		if json.NewDecoder(resp.Body).Decode(&f) != nil || f.Err == nil {
			return nil, fmt.Errorf("it answered %s", resp.Status)
		}
		if f.Err.Code == object.CodeNotFound {
			return nil, fmt.Errorf("it runs an older release, which keeps no audit trail")
		}
		return nil, f.Err
	}
	lines := json.NewDecoder(resp.Body)
	for {
		var line struct {
			object.AuditEntry
			object.AuditEnd
		}
		if err := lines.Decode(&line); err != nil {
			return nil, fmt.Errorf("its answer was interrupted: %w", err)
		}
		if line.Time.IsZero() {
			return line.Gaps, nil
		}
		select {
		case found <- &line.AuditEntry:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}
