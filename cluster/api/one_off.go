package api

import (
	"context"

	"github.com/berthdev/berth/cluster/api/internal/oneoff"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
)

// One-off jobs are admitted like commands, and not like writes: they need the right to exec, policies see the action
// exec, and freezes do not apply.

type oneOffInput struct {
	Body body[object.OneOff]
}

// postOneOff creates a one-off job. Its command follows through the exec route of its pod.
func (s *Server) postOneOff(ctx context.Context, in *oneOffInput) (*answer[object.Job], error) {
	q, err := in.Body.get()
	if err != nil {
		return nil, err
	}
	isWorkload := q.Workload.Kind.HasPods() && object.IsName(q.Workload.Namespace) && object.IsName(q.Workload.Name)
	if !isWorkload || q.Program == "" {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "a one-off job needs a workload and a program", Hint: "For example: berth run deployment/web -- ls"}
	}
	program := programName(q.Program)
	note := noteOf(ctx)
	note.objects, note.detail = []object.Ref{q.Workload}, program

	s.recording.Lock() // concurrent requests would choose the same name
	defer s.recording.Unlock()
	var job *object.Job
	_, err = s.committer(ctx).Propose(ctx, identityOf(ctx).Author(), "berth run "+program, func(v *state.Snapshot, c *object.Changeset) error {
		workload, err := s.workloadToRun(ctx, v, q.Workload)
		if err != nil {
			return err
		}
		container, err := pickContainer(object.TemplateOf(workload), workload.Ref(), q.Container)
		if err != nil {
			return err
		}
		job = oneoff.Job(v, workload, object.OneOff{Container: container, Program: program, WithEntrypoint: q.WithEntrypoint})
		pod := &object.Pod{
			Meta: object.Meta{Kind: object.KindPod, Namespace: job.Namespace, Name: job.Name, Labels: job.Spec.Pod.Labels, Owner: job.Ref()},
		}
		// An override is recorded when the command starts, for which the policies are evaluated again.
		if _, err := s.committer(ctx).AdmitCommand(v, c, asPodOf(pod, workload), object.CommandExec, requestOf(ctx).OverridePolicy); err != nil {
			return err
		}
		c.Create(job)
		for _, old := range oneoff.Surplus(v, workload.Ref()) {
			c.Delete(old)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	note.objects = []object.Ref{q.Workload, job.Ref()}
	return &answer[object.Job]{Body: *job}, nil
}

// workloadToRun returns a workload with its template, if the client may run commands in its pods.
func (s *Server) workloadToRun(ctx context.Context, v *state.Snapshot, ref object.Ref) (object.Object, error) {
	right := object.Right{May: object.MayExec, Kind: object.KindPod, Namespace: ref.Namespace}
	workload, exists := v.Get(ref)
	if exists {
		workload = v.WithTemplate(workload)
		t := object.TemplateOf(workload)
		right.Host = t != nil && rights.ExposesNode(&object.Template{Spec: *t})
	}
	if err := s.requireRight(ctx, ref, right, "run commands in"); err != nil {
		return nil, err
	}
	if !exists {
		return nil, s.readerAt(ctx, v).NotFound(ref)
	}
	top := v.WorkloadOf(workload)
	if job, ok := state.Find[*object.Job](v, top); ok && job.Spec.OneOff != nil {
		top = job.Spec.OneOff.Workload
	}
	if top != ref {
		return nil, object.Errorf(object.CodeInvalid, ref, "belongs to %s/%s; name that workload instead", top.Kind, top.Name)
	}
	return workload, nil
}

// asPodOf returns a one-off pod as policies see it: with the stack and the whole template of its workload.
func asPodOf(p *object.Pod, workload object.Object) *object.Pod {
	seen := *p
	seen.Stack, seen.Spec.Pod = workload.Head().Stack, object.TemplateOf(workload)
	return &seen
}

type oneOffName struct {
	Namespace string `path:"namespace"`
	Name      string `path:"name"`
}

// deleteOneOff deletes a one-off job, which stops its pod.
func (s *Server) deleteOneOff(ctx context.Context, in *oneOffName) (*answer[object.Written], error) {
	ref := object.Ref{Kind: object.KindJob, Namespace: in.Namespace, Name: in.Name}
	index, err := s.committer(ctx).Propose(ctx, identityOf(ctx).Author(), object.StopRequested, func(v *state.Snapshot, c *object.Changeset) error {
		job, exists := state.Find[*object.Job](v, ref)
		right := object.Right{May: object.MayExec, Kind: object.KindPod, Namespace: ref.Namespace, Host: exists && rights.ExposesNode(job)}
		if err := s.requireRight(ctx, ref, right, "stop"); err != nil {
			return err
		}
		if !exists {
			return s.readerAt(ctx, v).NotFound(ref)
		}
		if job.Spec.OneOff == nil {
			return object.Errorf(object.CodeInvalid, ref, "was not created by berth run")
		}
		c.Delete(job)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &answer[object.Written]{Body: object.Written{Index: index}}, nil
}
