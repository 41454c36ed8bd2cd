package promotion

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestDigests(t *testing.T) {
	template := object.PodTemplate{Containers: []object.Container{{Name: "app", Image: "app:1"}}}
	job := &object.Job{Meta: object.Meta{Kind: object.KindJob, Namespace: "default", Name: "migrate"}, Spec: object.JobSpec{Pod: template}, Status: object.JobStatus{Template: "new"}}
	unobserved := job.Clone().(*object.Job)
	unobserved.Version++
	pod := func(templateName string, phase object.PodPhase, digest string) *object.Pod {
		return &object.Pod{
			Meta:   object.Meta{Kind: object.KindPod, Namespace: "default", Name: "migrate-" + templateName, Owner: job.Ref()},
			Spec:   object.PodSpec{Template: templateName, Pod: &template},
			Status: object.PodStatus{Phase: phase, Containers: []object.ContainerStatus{{Name: "app", Image: "app:1@" + digest}}},
		}
	}
	ran := pod("new", object.PodSucceeded, digestA)
	for name, c := range map[string]struct {
		cause        string
		phase        object.RevisionPhase
		workloads    []object.Workload
		digest, says string
	}{
		"earlier runs and failed tries do not count": {workloads: []object.Workload{job, pod("old", object.PodSucceeded, digestB), pod("new", object.PodFailed, digestB), ran}, digest: digestA},
		"pods differ":        {workloads: []object.Workload{job, pod("new", object.PodRunning, digestB), ran}, says: "Tag has several digests"},
		"never run":          {workloads: []object.Workload{job}, says: "Image has no digest"},
		"unfinished":         {phase: object.RevisionRunning, workloads: []object.Workload{job, ran}, says: "Stack is not healthy"},
		"failed":             {phase: object.RevisionFailed, workloads: []object.Workload{job, ran}, says: "Stack is not healthy"},
		"unhealthy workload": {workloads: []object.Workload{unobserved, ran}, says: "Stack is not healthy"},
		"reverted":           {cause: object.CauseRevert, workloads: []object.Workload{job, ran}, digest: digestA, says: "Last apply was reverted"},
	} {
		rev := &object.Revision{Spec: object.RevisionSpec{Stack: "db", Cause: c.cause}, Status: object.RevisionStatus{Phase: object.RevisionHealthy}}
		if c.phase != "" {
			rev.Status.Phase = c.phase
		}
		got, found := Digests([]Stack{{Revision: rev, Workloads: c.workloads}})
		var says []string
		for _, d := range found {
			says = append(says, d.Summary)
		}
		if strings.Join(says, ", ") != c.says || found.HasErrors() != (c.digest == "") || c.digest != "" && got["app:1"] != c.digest {
			t.Errorf("%s: got %v, %v", name, got, found)
		}
	}
}
