package ingress

import (
	"cmp"
	"context"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/internal/pathcount"
)

const (
	// smallBody is the size up to which a streamed body arrives too quickly to make its request slow.
	smallBody = 16 << 10
	// pathsPeriod is how often the paths that have worked are saved.
	pathsPeriod = time.Minute
)

// countPath counts a request that has a route.
func (x *exchange) countPath(status int, took time.Duration) {
	r := pathcount.Request{Method: x.r.Method, Path: x.path, Status: status, FromPod: x.answeredAfter > 0}
	if x.route.longPoll && status == http.StatusGatewayTimeout {
		return
	}
	hasLargeBody := x.r.ContentLength < 0 || x.r.ContentLength > smallBody
	includesUpload := hasLargeBody && (x.buffered == nil || !x.buffered.Whole)
	if !x.route.longPoll && !includesUpload {
		r.Waited = cmp.Or(x.answeredAfter, took) - x.waited - x.held
	}
	r.IsPage = status == statusGone && strings.HasPrefix(x.r.Header.Get("Accept"), "text/html")
	x.s.paths.Count(x.route.front.ref, r)
}

// keepPaths keeps the paths that have worked on the disk, until ctx ends.
func (s *Server) keepPaths(ctx context.Context) {
	defer close(s.pathsSaved)
	file := filepath.Join(s.cfg.Dir, "paths")
	s.paths.Load(file)
	for ticks := time.Tick(pathsPeriod); ctx.Err() == nil; {
		select {
		case <-ticks:
		case <-ctx.Done():
		}
		if err := s.paths.Save(file); err != nil {
			s.log.Debug("cannot store which paths have worked", "error", err)
		}
	}
}

// awaitSavedPaths waits for the end of keepPaths, unless the disk hangs.
func (s *Server) awaitSavedPaths() {
	if s.pathsSaved == nil {
		return
	}
	select {
	case <-s.pathsSaved:
	case <-time.After(closeTime):
	}
}

// TakePaths returns the requests for each path since its last call.
func (r *Role) TakePaths() []object.PathSample {
	if s := r.current(); s != nil {
		return s.paths.Take()
	}
	return nil
}
