package api

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/profile"
)

const (
	masterProfilePath = "/v1/masters/{name}/profile"
	nodeProfilePath   = "/v1/nodes/{name}/profile"
)

// profileGrace is how long another process may take to answer, in addition to the duration of its profile.
const profileGrace = 30 * time.Second

// profileRoutes adds the routes for profiles. They need no leader, because overloaded masters often have none.
func (s *Server) profileRoutes() {
	admins := access{roles: onlyAdmin, stream: true, early: true}
	s.plain(op("GET", masterProfilePath, "A CPU, memory or goroutine profile of a master, in the format of pprof", "cluster"), admins, s.profileHandler(s.masterProfile))
	s.plain(op("GET", nodeProfilePath, "A CPU, memory or goroutine profile of a node's agent, in the format of pprof", "nodes"), admins, s.profileHandler(s.nodeProfile))
}

// profileHandler returns a handler that answers with the profile from source. The context of the request that source
// gets ends when the client disconnects, its credentials are revoked, or this master stops.
func (s *Server) profileHandler(source func(*http.Request, profile.Request) ([]byte, error)) func(http.ResponseWriter, *http.Request) error {
	return func(w http.ResponseWriter, r *http.Request) error {
		request, err := profile.Parse(r.URL.Query())
		if err != nil {
			return err
		}
		ctx, stop := s.untilClosing(r.Context())
		defer stop()
		data, err := source(r.WithContext(ctx), request)
		switch cause := context.Cause(ctx); {
		case err == nil:
			profile.Write(w, data)
			return nil
		case r.Context().Err() != nil:
			return nil // the client has disconnected
		case errors.Is(cause, context.Canceled):
			return object.Errorf(object.CodeUnavailable, object.Ref{}, "master %s stopped before the profile was complete", s.Name)
		case cause != nil:
			return cause
		}
		return err
	}
}

// masterProfile returns a profile of this master, or requests it from another one in the name of the client. The master
// that takes the profile records the request in its audit log.
func (s *Server) masterProfile(r *http.Request, request profile.Request) ([]byte, error) {
	ctx, name := r.Context(), r.PathValue("name")
	noteOf(ctx).detail = brief.Quote(name) + ", " + request.String()
	if name == s.Name {
		return profile.Take(ctx, request)
	}
	masters := s.Cluster.Masters()
	i := slices.IndexFunc(masters, func(m object.Master) bool { return m.Name == name })
	if i < 0 {
		e := object.Errorf(object.CodeNotFound, object.Ref{}, "there is no master %q", brief.Quote(name))
		e.Hint = "berth master list shows the masters."
		return nil, e
	}
	if masters[i].API == "" {
		return nil, object.Errorf(object.CodeUnavailable, object.Ref{}, "the address of master %s is not known yet", name)
	}
	noteOf(ctx).forwarded = true
	header := r.Header.Clone() // with the client's reason
	header.Del("Authorization")
	header.Set(forwardedHeader, s.Name)
	header.Set(addressHeader, clientAddress(r))
	setSender(header, identityOf(ctx))
	return s.fetchProfile(ctx, profileSource{role: object.RoleMaster, name: name, address: masters[i].API, path: r.URL.EscapedPath(), header: header}, request)
}

// nodeProfile requests a profile from the agent of a node.
func (s *Server) nodeProfile(r *http.Request, request profile.Request) ([]byte, error) {
	ctx, name := r.Context(), r.PathValue("name")
	noteOf(ctx).detail = request.String()
	v, ref := s.Cluster.Snapshot(), object.Ref{Kind: object.KindNode, Name: name}
	if _, ok := v.Get(ref); !ok {
		return nil, s.readerAt(ctx, v).NotFound(ref)
	}
	address, err := agentOf(v, name)
	if err != nil {
		return nil, err
	}
	return s.fetchProfile(ctx, profileSource{role: object.RoleNode, name: name, address: address, path: profile.AgentPath, header: http.Header{}}, request)
}

// profileSource is another master or a node's agent, and the route at which it serves profiles.
type profileSource struct {
	role          object.Role
	name          string
	address, path string
	header        http.Header
}

// fetchProfile returns the complete profile of another process, so that a failure can still be reported as an error.
func (s *Server) fetchProfile(ctx context.Context, from profileSource, request profile.Request) ([]byte, error) {
	limit := request.Duration + profileGrace
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	unreachable := func(err error) error {
		if ctx.Err() != nil {
			return object.Errorf(object.CodeTimeout, object.Ref{}, "%s %s did not send its profile within %s", from.role, from.name, object.Duration(limit))
		}
		return object.Errorf(object.CodeUnavailable, object.Ref{}, "%s %s does not answer at %s: %w", from.role, from.name, from.address, err)
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+from.address+from.path+"?"+request.Query().Encode(), nil)
	if err != nil {
		return nil, err
	}
	r.Header = from.header
	resp, err := s.transport(from.role, from.name).RoundTrip(r)
	if err != nil {
		return nil, unreachable(err)
	}
	defer resp.Body.Close()
	data, err := io.ReadAll(http.MaxBytesReader(nil, resp.Body, largeBody))
	var failure serve.Failure
	switch {
	case err != nil:
		return nil, unreachable(err)
	case resp.StatusCode == http.StatusOK:
		return data, nil
	case resp.StatusCode == http.StatusNotFound:
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "%s %s runs an older release, which offers no profiles", from.role, from.name)
		e.Hint = "Upgrade Berth on that machine."
		return nil, e
	case json.Unmarshal(data, &failure) == nil && failure.Err != nil:
		return nil, failure.Err
	}
	return nil, object.Errorf(object.CodeUnavailable, object.Ref{}, "%s %s answered %s", from.role, from.name, resp.Status)
}
