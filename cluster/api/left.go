package api

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/api/internal/fanout"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// leaveTime is how long a node waits that sends no timeout.
const (
	leaveTime    = time.Second
	leaveTimeMax = 30 * time.Second
)

type leftInput struct {
	Namespace string `path:"namespace"`
	Name      string `path:"name"`
	Created   uint64 `query:"created" doc:"The pod's incarnation, meta.created."`
	Timeout   string `query:"timeout" doc:"How long to wait at most, such as 1s, the default."`
}

type leftAnswer struct {
	Left bool `json:"left"`
}

// getLeft returns to the node of a stopping pod when no client sends the pod new connections: it is
// out of the endpoints of all its services, and every node has applied that. So rolling updates
// lose no requests. Clients that may read the pod can wait for the same, and learn no names of other objects.
func (s *Server) getLeft(ctx context.Context, in *leftInput) (*answer[leftAnswer], error) {
	ref := object.Ref{Kind: object.KindPod, Namespace: in.Namespace, Name: in.Name}
	if who := identityOf(ctx); who.Role == object.RoleNode {
		return s.awaitLeft(ctx, ref, in, who.Name)
	}
	r := s.reader(ctx)
	if err := r.May.Refuse(r.May.Read(ref)); err != nil {
		return nil, err
	}
	pod, ok := state.Find[*object.Pod](r.State, ref)
	if !ok || !r.May.Reads(pod) {
		return nil, r.NotFound(ref)
	}
	left, err := s.awaitLeft(ctx, ref, in, pod.Spec.Node)
	if object.IsCode(err, object.CodeTimeout) {
		err = object.Errorf(object.CodeTimeout, ref, "may still get new connections")
	}
	return left, err
}

func (s *Server) awaitLeft(ctx context.Context, ref object.Ref, in *leftInput, node string) (*answer[leftAnswer], error) {
	wait := object.Duration(leaveTime)
	if in.Timeout != "" {
		if err := wait.UnmarshalText([]byte(in.Timeout)); err != nil {
			return nil, object.Errorf(object.CodeInvalid, ref, "timeout=%s: %w", in.Timeout, err)
		}
	}
	bound, cancel := context.WithTimeout(ctx, min(wait.D(), leaveTimeMax))
	defer cancel()
	index, err := s.outOfEndpoints(bound, ref, in.Created, node)
	if err != nil {
		return nil, err
	}
	if waiting := s.Cluster.Acknowledged(bound, index); len(waiting) > 0 {
		const most = 5
		names := strings.Join(waiting[:min(len(waiting), most)], ", ")
		if more := len(waiting) - most; more > 0 {
			names += fmt.Sprintf(" and %d more", more)
		}
		return nil, object.Errorf(object.CodeTimeout, ref, "its removal from services is not acknowledged by %s", names)
	}
	return &answer[leftAnswer]{Body: leftAnswer{Left: true}}, nil
}

// outOfEndpoints waits until no service has the pod as an endpoint, and returns the index of that
// change.
func (s *Server) outOfEndpoints(ctx context.Context, ref object.Ref, created uint64, node string) (uint64, error) {
	v := s.Cluster.Snapshot()
	log, err := s.events.Subscribe(v.Index(), []fanout.Topic{
		{Kind: object.KindPod, Field: fanout.Name, Value: ref.Name},
		{Kind: object.KindService, Field: fanout.Namespace, Value: ref.Namespace},
		{Kind: object.KindEndpoints, Field: fanout.Namespace, Value: ref.Namespace},
	})
	if err != nil {
		return 0, err
	}
	defer log.Close()
	for {
		p, ok := state.Find[*object.Pod](v, ref)
		if !ok || p.Created != created {
			return 0, nil // it was deleted
		}
		if p.Spec.Node != node {
			return 0, object.Errorf(object.CodeForbidden, ref, "is not on node %s", node)
		}
		index, in := serviceOf(v, p)
		if in == "" {
			return index, nil
		}
		if _, err := log.Next(ctx); err != nil {
			return 0, object.Errorf(object.CodeTimeout, ref, "is still among the endpoints of service %s", in)
		}
		v = s.Cluster.Snapshot()
	}
}

// serviceOf returns a service that has the pod as an endpoint, or the index since which none has.
func serviceOf(v *state.Snapshot, p *object.Pod) (since uint64, service string) {
	for svc := range v.ServicesFor(p.Namespace, p.Labels) {
		e, ok := state.Find[*object.Endpoints](v, object.Ref{Kind: object.KindEndpoints, Namespace: svc.Namespace, Name: svc.Name})
		if !ok || svc.Spec.Role == object.ServiceRolePrimary { // a primary serves until it has handed over its role
			continue
		}
		if e.Spec.Serves(p.Name, p.Status.Address) {
			return 0, svc.Name
		}
		since = max(since, cmp.Or(e.Spec.LastRemoval, e.Version)) // nodes acknowledge other versions only with their next heartbeat
	}
	return since, ""
}
