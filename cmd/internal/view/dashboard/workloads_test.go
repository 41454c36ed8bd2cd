package dashboard

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// What a set lacks, and a run that failed, are problems of their own.
func TestProblemsOfDaemonSetsAndJobs(t *testing.T) {
	s := dashboardOf(2, 2)
	since := s.Now.Add(-time.Minute)
	set := &object.DaemonSet{Meta: meta(object.KindDaemonSet, "logs"), Status: object.DaemonSetStatus{Wanted: 2, Rollout: object.RolloutStatus{Phase: object.RolloutStable, Set: "v2", Proven: "v2", Ready: 1}}}
	p := &object.Pod{Meta: meta(object.KindPod, "logs-0"), Status: object.PodStatus{Reason: object.ReasonUnplaceable, Message: "no memory", Since: since}}
	p.Owner, p.Annotations = set.Ref(), map[string]string{object.AnnotationVersion: "v1"}
	job := &object.Job{Meta: meta(object.KindJob, "backup"), Spec: object.JobSpec{Schedule: "03:00"}, Status: object.JobStatus{Phase: object.JobFailed, Message: "disk full", LastLog: []string{"no space"}, Ended: since}}
	s.Objects = append(s.Objects, set, p, job)
	cards := s.Cards()
	if x, _ := cards["problem/"+set.Ref().String()].(problem.Problem); x.Title != "daemon_set.logs in shop has 1 of 2 pods ready" || !strings.Contains(x.Why, "no memory") {
		t.Errorf("%+v", x)
	}
	if x, _ := cards["problem/"+job.Ref().String()].(problem.Problem); x.Title != "The last run of job.backup in shop failed" || !slices.Equal(x.Log, []string{"no space"}) || len(x.Ways) != 1 || x.Ways[0].Command != "berth job run -n shop backup" {
		t.Errorf("%+v", x)
	}
	if c := cards["pod/shop/logs-0"].(podCard); !c.Old {
		t.Errorf("a pod of the version before is drawn as %+v", c)
	}
	job.Status.Phase = object.JobSucceeded
	if x, told := s.Cards()["problem/"+job.Ref().String()]; told {
		t.Errorf("a run that succeeded: %+v", x)
	}
}

// Every kind with pods has them drawn under its own name.
func TestWorkloadsHaveTheirPods(t *testing.T) {
	for _, k := range object.Workloads() {
		if k == object.KindPod {
			continue
		}
		t.Run(string(k), func(t *testing.T) {
			o, err := object.New(k)
			if err != nil {
				t.Fatal(err)
			}
			w := o.(object.Workload)
			*w.Head() = meta(k, "web")
			w.SetTemplate(object.PodTemplate{Containers: []object.Container{{Name: "web", Image: "web:1"}}})
			s := dashboardOf(1, 0)
			p := &object.Pod{Meta: meta(object.KindPod, "web-0"), Spec: object.PodSpec{Node: "n1"}, Status: object.PodStatus{Phase: object.PodRunning, Ready: true}}
			p.Owner = w.Ref()
			s.Objects = slices.DeleteFunc(s.Objects, func(o object.Object) bool { return o.Head().Name == "web" })
			s.Objects = append(s.Objects, w, p)
			if c, ok := s.Cards()["pod/shop/web-0"].(podCard); !ok || c.Workload != w.Ref().String() {
				t.Errorf("the page draws its pod as %+v", c)
			}
		})
	}
}
