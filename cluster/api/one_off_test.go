package api_test

import (
	"io"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
)

func TestOneOffNeedsTheRightToExec(t *testing.T) {
	w := newWorld(t, "m1")
	ctx := t.Context()
	web := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}}
	web.Spec.Pod.Containers = []object.Container{{Name: "web", Image: "web:1"}}
	onHost := *web
	onHost.Name, onHost.Spec.Pod.HostPID = "agent", true
	onKind := func(who, may, kind string) *object.Grant {
		return changed(grant(who, who, may, "shop"), func(g *object.Grant) { g.Spec.Kinds = []string{kind} })
	}
	w.write(web, &onHost, readyNode("n1", w.agent("n1", commands(t, make(chan string, 4)))), onKind("ann", object.MayExec, "deployment"),
		grant("reader", "reader", object.MayRead, "shop"), grant("stranger", "stranger", object.MayWrite, "pay"), onKind("jobs", object.MayWrite, "job"))

	ann, request := w.as("ann", "user"), object.OneOff{Workload: web.Ref(), Program: "PASSWORD=x psql"}
	wantCode(t, second(ann.CreateOneOff(ctx, object.OneOff{Workload: onHost.Ref(), Program: "ps"})), object.CodeForbidden)
	job, err := ann.CreateOneOff(ctx, request)
	if err != nil {
		t.Fatal(err)
	}
	if job, err = client.Get[*object.Job](ctx, ann, job.Ref()); err != nil || job.Spec.OneOff.Program != "PASSWORD" {
		t.Fatalf("its author reads %+v, %v", job, err)
	}
	template := &object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: "shop", Name: object.Digest(job.Spec.Pod)}, Spec: job.Spec.Pod}
	pod := &object.Pod{
		Meta: object.Meta{Kind: object.KindPod, Namespace: "shop", Name: job.Name + "-1-0", Owner: job.Ref(), Labels: job.Spec.Pod.Labels},
		Spec: object.PodSpec{Template: template.Name, Node: "n1"},
	}
	w.write(template, pod)
	command := client.ExecOptions{Command: []string{"psql"}, Stdout: io.Discard}
	for _, name := range []string{"reader", "stranger", "jobs"} {
		c := w.as(name, "user")
		wantCode(t, second(c.CreateOneOff(ctx, request)), object.CodeForbidden)
		wantCode(t, second(c.StartOneOff(ctx, pod.Ref(), command)), object.CodeForbidden)
		wantCode(t, second(c.Logs(ctx, pod.Ref(), client.LogOptions{})), object.CodeForbidden)
		wantCode(t, c.DeleteOneOff(ctx, job.Ref()), object.CodeForbidden)
	}
	if code, err := ann.StartOneOff(ctx, pod.Ref(), command); code != 3 {
		t.Errorf("its author gets exit code %d, %v", code, err)
	}
	if name := caller.WorkloadName(w.shared.store.Snapshot(), pod); name != web.Ref().String() {
		t.Errorf("the pod has the identity %s", name)
	}
	_, err = client.Update(ctx, w.admin(), job.Ref(), func(j *object.Job) error { return j.Ask(object.JobHand{ID: "again"}) })
	wantCode(t, err, object.CodeForbidden)
	if entries := w.trail(object.AuditQuery{Action: "run", Object: web.Ref()}); len(entries) != 4 {
		t.Errorf("want one run and three refusals in the audit log: %+v", entries)
	}

	w.write(&object.Policy{Meta: object.Meta{Kind: object.KindPolicy, Name: "p"}, Spec: object.PolicySpec{Source: "x"}})
	w.servers["m1"].Policies = refusesCommands{}
	wantCode(t, second(ann.CreateOneOff(ctx, request)), object.CodePolicy)
	if err := ann.DeleteOneOff(ctx, job.Ref()); err != nil {
		t.Error(err)
	}
}
