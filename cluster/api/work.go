package api

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/commit"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cluster/work"
)

// workWait is how long a request waits for a work item.
const workWait = 30 * time.Second

// workRoutes adds the routes of the work queue, for controllers and schedulers.
func (s *Server) workRoutes() {
	take := op("POST", "/v1/work/{queue}", "Wait for a work item and lease it for a minute; 204: there was none for half a minute", "work")
	take.Responses = answers(schemaBuilder{s.doc.OpenAPI().Components.Schemas}.of(reflect.TypeFor[object.WorkItem]()))
	typed(s, take, access{roles: onlyAdmin, users: true, leader: needLeader, limit: smallBody, whole: true}, s.postWork)
	typed(s, op("PUT", "/v1/work/{id}", "Write the result of a work item, which ends its lease", "work"), access{roles: onlyAdmin, users: true, leader: needLeader, limit: smallBody}, s.putWork)
}

type workInput struct {
	Queue     string `path:"queue" doc:"A resource type, or pods."`
	Scheduler string `query:"scheduler" doc:"Of the queue pods: whose items, such as deployment/tools/cheapest. Only for administrators."`
	Series    string `query:"series" maxLength:"64" doc:"A random name that all tries of this request share."`
	Sequence  uint64 `query:"sequence" doc:"The number of this try, from 1. An item that was leased to an earlier try is offered again."`
}

type workAnswer struct {
	Status int
	Body   *object.WorkItem
}

// postWork waits for a work item and leases it to the client. Without one it answers 204.
func (s *Server) postWork(ctx context.Context, in *workInput) (*workAnswer, error) {
	q, err := s.workQueue()
	if err != nil {
		return nil, err
	}
	name, who := in.Queue, identityOf(ctx)
	if in.Queue == object.QueuePods {
		name = who.Names()[0]
		if in.Scheduler != "" && who.Role == object.RoleAdmin {
			name = in.Scheduler
		}
	}
	if err := s.mayWork(ctx, name); err != nil {
		return nil, err
	}
	request := work.Request{Sequence: in.Sequence}
	if in.Series != "" {
		request.Series = name + " " + in.Series
	}
	q.Begin(request, s.Now())
	pod, _, isPod := caller.ParsePodLogin(who.Session.Login)
	wasSilent := isPod && isOnSilentNode(s.Cluster.Snapshot(), pod) // this request proves that the pod lives all the same
	wait, cancel := context.WithTimeout(ctx, workWait)
	defer cancel()
	for {
		lease, ok := s.nextWork(wait, q, name)
		if !ok {
			if _, err := s.workQueue(); err != nil { // another master leads: ask that one
				return nil, err
			}
			return &workAnswer{Status: http.StatusNoContent}, nil
		}
		if !q.Deliver(lease.ID, request) {
			return &workAnswer{Status: http.StatusNoContent}, nil
		}
		if isPod {
			q.Hold(lease.ID, pod)
			if err := caller.CheckPod(s.Cluster.Snapshot(), who.Session.Login); err != nil {
				q.Abandon(pod) // it has ended while this request waited
				return nil, err
			}
			if !wasSilent && isOnSilentNode(s.Cluster.Snapshot(), pod) {
				q.Return(lease.ID) // its machine may have died while this request waited
				return &workAnswer{Status: http.StatusNoContent}, nil
			}
		}
		item, err := s.workItem(lease)
		if err != nil {
			s.failWork(ctx, q, lease, err)
			continue
		}
		if item != nil {
			return &workAnswer{Status: http.StatusOK, Body: item}, nil
		}
		s.endWork(q, lease, object.WorkResult{})
	}
}

// isOnSilentNode reports whether the heartbeat of a pod's node is overdue.
func isOnSilentNode(v *state.Snapshot, pod object.Ref) bool {
	p, ok := state.Find[*object.Pod](v, pod)
	if !ok {
		return false
	}
	n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: p.Spec.Node})
	return ok && !n.Status.SilentSince.IsZero()
}

// nextWork waits for an item of a queue and leases it. It returns false when ctx, this leadership or
// this master ends.
func (s *Server) nextWork(ctx context.Context, q *work.Queue, name string) (work.Lease, bool) {
	for ctx.Err() == nil { // an item that is leased to a request that has ended waits until its lease has
		lease, next, ok := q.Lease(name, s.Now())
		if ok {
			return lease, true
		}
		alarm := time.NewTimer(workWait)
		if !next.At.IsZero() {
			alarm.Reset(next.At.Sub(s.Now()))
		}
		ended := false
		select {
		case <-next.Changed:
		case <-alarm.C:
		case <-ctx.Done():
			ended = true
		case <-q.Ended():
			ended = true
		case <-s.closing:
			ended = true
		}
		alarm.Stop()
		if ended {
			break
		}
	}
	return work.Lease{}, false
}

// endWork ends a lease whose result the masters have themselves.
func (s *Server) endWork(q *work.Queue, lease work.Lease, r object.WorkResult) {
	if err := q.Complete(lease.ID, r, s.Now()); err != nil {
		s.Log.Debug("a work item has ended before its result", "item", lease.Ref.String(), "error", err)
	}
}

// workQueue returns the queue of this leadership.
func (s *Server) workQueue() (*work.Queue, error) {
	if s.Work != nil {
		if q := s.Work(); q != nil {
			return q, nil
		}
	}
	return nil, noLeader(s.Cluster.Leader())
}

// mayWork returns an error if the client may not have the items of a queue: those of a type are for
// its controller, and questions about pods for the scheduler whose name the queue has.
func (s *Server) mayWork(ctx context.Context, queue string) error {
	who := identityOf(ctx)
	if strings.Contains(queue, "/") || queue == who.Names()[0] {
		if who.Role == object.RoleAdmin || slices.Contains(who.Names(), queue) {
			return nil
		}
		return &object.Error{Code: object.CodeForbidden, Message: "this is work for another program than " + who.Author()}
	}
	ref := object.Ref{Kind: object.KindResourceType, Name: queue}
	t, ok := state.Find[*object.ResourceType](s.Cluster.Snapshot(), ref)
	switch {
	case !ok:
		return object.Errorf(object.CodeNotFound, ref, "does not exist")
	case t.Spec.Controller == "":
		e := object.Errorf(object.CodeInvalid, ref, "has no controller")
		e.Hint = "Name this program's workload in its block: controller = \"deployment/NAMESPACE/NAME\"."
		return e
	case who.Role != object.RoleAdmin && !slices.Contains(who.Names(), t.Spec.Controller):
		e := object.Errorf(object.CodeForbidden, ref, "has another controller, and not %s", who.Author())
		e.Hint = "Run this program as the workload that the type names, with identity = true in its pod."
		return e
	}
	return nil
}

// workItem returns the content of a leased item; nil if its instance does not exist any more.
func (s *Server) workItem(lease work.Lease) (*object.WorkItem, error) {
	item := &object.WorkItem{ID: lease.ID, Ref: lease.Ref, Fits: lease.Fits}
	if lease.Pod != nil {
		item.Pods = []*object.Pod{lease.Pod}
		return item, nil
	}
	v := s.Cluster.Snapshot()
	o, ok := state.Find[*object.Instance](v, lease.Ref)
	if !ok {
		return nil, nil
	}
	known, err := s.typeVariables(v, o)
	if err != nil {
		return nil, err
	}
	values := make(map[string]object.Value, len(known))
	for name, x := range known {
		if x.Sensitive {
			values[name] = "" // null
			continue
		}
		values[name] = cmp.Or(o.Spec.Controlled[name], o.Spec.Vars[name], x.Default)
	}
	for name, own := range map[string]string{"name": o.Name, "namespace": o.Namespace} {
		if _, ok := values[name]; ok {
			if values[name], err = object.NewValue(own); err != nil {
				return nil, err
			}
		}
	}
	if item.Variables, err = json.Marshal(values); err != nil {
		return nil, err
	}
	for p := range v.PodsFor(lease.Ref) {
		item.Pods = append(item.Pods, v.Expand(p))
	}
	slices.SortFunc(item.Pods, func(a, b *object.Pod) int { return strings.Compare(a.Name, b.Name) })
	item.History = work.History(v, lease.Ref)
	item.Deleting = !o.Status.Deleting.IsZero()
	return item, nil
}

// typeVariables returns the variables of an instance's type.
func (s *Server) typeVariables(v *state.Snapshot, o *object.Instance) (map[string]plan.Variable, error) {
	t, ok := state.Find[*object.ResourceType](v, o.TypeRef())
	if !ok {
		return nil, object.Errorf(object.CodeNotFound, o.TypeRef(), "does not exist")
	}
	return s.Types.Variables(t)
}

type workResultInput struct {
	ID   string `path:"id" doc:"Of the work item."`
	Body body[object.WorkResult]
}

// putWork writes the result of a work item and ends its lease.
func (s *Server) putWork(ctx context.Context, in *workResultInput) (*answer[object.Written], error) {
	r, err := in.Body.get()
	if err != nil {
		return nil, err
	}
	q, err := s.workQueue()
	if err != nil {
		return nil, err
	}
	lease, err := q.Extend(in.ID, s.Now())
	if err != nil {
		return nil, err
	}
	if err := s.mayWork(ctx, lease.Queue); err != nil {
		return nil, err
	}
	var index uint64
	if lease.Pod == nil {
		if index, err = s.writeResult(ctx, lease, r); err != nil {
			s.failWork(ctx, q, lease, err)
			return nil, err
		}
	}
	if index == 0 {
		noteOf(ctx).machine = true // nothing was written: the audit trail has changes
	}
	if err := q.Complete(in.ID, r, s.Now()); err != nil {
		return nil, err
	}
	return &answer[object.Written]{Body: object.Written{Index: index}}, nil
}

// failWork ends a lease with an error that is not the controller's, and records it.
func (s *Server) failWork(ctx context.Context, q *work.Queue, lease work.Lease, problem error) {
	r := object.WorkResult{Error: problem.Error()}
	switch object.CodeOf(problem) {
	case object.CodeInvalid, object.CodeForbidden, object.CodePolicy: // others are about the masters
		if _, err := s.writeResult(ctx, lease, r); err != nil {
			s.Log.Warn("the error of a work item could not be recorded", "item", lease.Ref.String(), "error", err)
		}
	}
	s.endWork(q, lease, r)
}

// writeResult writes what a result changes: variables, what the type makes of them, and the
// instance's status. It returns 0 if that is nothing.
func (s *Server) writeResult(ctx context.Context, lease work.Lease, r object.WorkResult) (uint64, error) {
	written := false
	index, err := s.committer(ctx).Submit(ctx, requestOf(ctx), commit.Submission{Result: true, Build: func(at caller.Reader, c *object.Changeset) error {
		err := s.editor(ctx).Result(at.State, c, lease.Ref, r, lease.Retry)
		written = !c.Empty()
		return err
	}})
	if err != nil || !written {
		return 0, err
	}
	return index, nil
}
