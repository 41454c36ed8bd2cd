package api

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
)

// addMasterHeaders adds the addresses of the masters and of the leader to an answer, so that a
// client that knows one master can continue without it. Only authenticated clients get them;
// forwarded answers have those of the leader.
func (s *Server) addMasterHeaders(h http.Header, who caller.Identity) {
	if who.Role == "" {
		return
	}
	if known := s.addresses(); known != "" {
		h.Set(object.MastersHeader, known)
	}
	if l := s.Cluster.Leader(); l.API != "" {
		h.Set(object.LeaderHeader, l.API)
	}
}

// masterAddresses caches the value of object.MastersHeader for a moment: membership rarely changes,
// and every answer has it.
type masterAddresses struct {
	until     time.Time
	addresses string
}

// addresses returns the addresses of the masters, joined by commas.
func (s *Server) addresses() string {
	if i := s.masterAddresses.Load(); i != nil && time.Now().Before(i.until) {
		return i.addresses
	}
	var list []string
	for _, m := range s.Cluster.Masters() {
		if m.API != "" && m.Voter {
			list = append(list, m.API)
		}
	}
	i := &masterAddresses{until: time.Now().Add(time.Second), addresses: strings.Join(list, ",")}
	s.masterAddresses.Store(i)
	return i.addresses
}

// mastersAt returns the addresses of the masters.
func (s *Server) mastersAt() []string {
	if known := s.addresses(); known != "" {
		return strings.Split(known, ",")
	}
	return nil
}

// FormatOf returns the newest format that another master knows.
func (s *Server) FormatOf(ctx context.Context, m object.Master) (int, error) {
	_, header, err := s.askHealth(ctx, m)
	if err != nil {
		return 0, err
	}
	return object.ReadFormat(header.Get(object.FormatHeader)), nil
}

// askHealth requests /healthz from another master.
func (s *Server) askHealth(ctx context.Context, m object.Master) (status int, _ http.Header, _ error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+m.API+"/healthz", nil)
	if err != nil {
		return 0, nil, err
	}
	resp, err := s.transport(object.RoleMaster, m.Name).RoundTrip(r)
	if err != nil {
		return 0, nil, err
	}
	resp.Body.Close()
	return resp.StatusCode, resp.Header, nil
}
