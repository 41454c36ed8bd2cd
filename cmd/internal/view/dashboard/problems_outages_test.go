package dashboard

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

func (s *shop) addFailingSite(ago time.Duration) *object.Ingress {
	in := &object.Ingress{Meta: meta(object.KindIngress, "site"), Spec: object.IngressSpec{Paths: []object.IngressPath{{Path: "/", Service: "web"}}},
		Status: object.IngressStatus{Errors: object.IngressErrors{Since: s.Now.Add(-ago), Requests: 100, Failed: 50}}}
	s.Objects = append(s.Objects, in)
	return in
}

func TestFailingSite(t *testing.T) {
	for name, x := range map[string]struct {
		ago         time.Duration
		maintenance bool
		want, not   string
	}{
		"after a release":  {ago: time.Minute, want: "Roll back: berth rollback 1 --stack shop", not: "maintenance"},
		"before a release": {ago: 10 * time.Minute, want: "berth logs deployment/shop/web --replaced", not: "rollback"},
		"on purpose":       {ago: time.Minute, maintenance: true, want: "shows its maintenance page", not: "rollback"},
	} {
		s := newShop()
		if in := s.addFailingSite(x.ago); x.maintenance {
			in.Spec.Paths[0] = object.IngressPath{Path: "/", Response: &object.FixedResponse{Status: 503}}
		}
		if text := s.problemsText(); !strings.Contains(text, x.want) || strings.Contains(text, x.not) {
			t.Errorf("%s: want %q and not %q in\n%s", name, x.want, x.not, text)
		}
		if state := s.Cards()["stack/shop"].(stackCard).State; state != "failing" {
			t.Errorf("%s: the stack is %s", name, state)
		}
	}
}

// A server is one problem from its first silence on. Problems that it cannot have caused stay separate.
func TestLostServerIsOneProblem(t *testing.T) {
	s := newShop()
	site := s.addFailingSite(time.Minute)
	s.Status.Masters = []object.Master{{Name: "n1"}, {Name: "n2", Leader: true}, {Name: "n3", Alive: true}}
	s.nodes[1].Status.Network = object.NodeNetwork{Problem: "the pods of node n1 are unreachable", Unreachable: "n1"}
	db := &object.StatefulSet{Meta: meta(object.KindStatefulSet, "db"), Spec: object.StatefulSetSpec{Replicas: 1}}
	member := &object.Pod{Meta: meta(object.KindPod, "db-0"), Spec: object.PodSpec{Node: "n1"}, Status: object.PodStatus{Phase: object.PodRunning, Ready: true}}
	member.Owner = db.Ref()
	s.Objects = append(s.Objects, db, member)
	expect := func(want ...string) {
		t.Helper()
		var got []string
		for _, p := range problem.Fold(problem.Find(s.Cluster())) {
			got = append(got, fmt.Sprint(p.Severity(), " ", p.Title, " +", len(p.Consequences)))
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	s.nodes[0].Status.SilentSince = s.Now.Add(-time.Minute)
	expect("critical Node n1 is silent +2")
	s.nodes[0].Status.Condition = object.NodeLost
	member.Status = object.PodStatus{Phase: object.PodLost, Reason: object.ReasonNodeLost}
	expect("critical Node n1 is lost +3")
	if own := problem.Fold(problem.InNamespaces(problem.Find(s.Cluster()), []string{"sh*"})); len(own) != 2 || own[0].Changed+own[1].Changed != "" {
		t.Errorf("a team wants its site and its database, without a change to blame: %+v", own)
	}
	if rest := problem.ExceptNamespaces(problem.Find(s.Cluster()), []string{"*"}); len(rest) != 2 || rest[0].Key != "master/n1" || rest[1].Key != "node/n1" {
		t.Errorf("no exception may hide a lost node: %+v", rest)
	}

	site.Status.Errors.Since = s.Now.Add(-time.Hour)
	s.nodes[1].Status.Network.Unreachable = "n1,n3"
	expect("critical ingress.site in shop answers with errors +0", "warning Node n1 is lost +2", "warning Node n2 has a network problem +0")
}

func TestFailingSiteBlamesTheRevisionThatChangedIt(t *testing.T) {
	for name, edit := range map[string]func(*object.Revision){
		"another object": func(r *object.Revision) { r.Spec.Changes[0].Ref.Name = "other" },
		"a rename":       func(r *object.Revision) { r.Spec.Changes[0].Owns = true },
	} {
		s := newShop()
		s.addFailingSite(time.Minute)
		later := s.revise(3, "apply", object.OpUpdate, 90*time.Second)
		edit(later)
		s.Objects = append(s.Objects, later)
		const want = "Roll back, which also undoes 1 later revision: berth rollback 1 --stack shop"
		if text := s.problemsText(); !strings.Contains(text, want) {
			t.Errorf("%s: want %q in\n%s", name, want, text)
		}
	}
}

func TestSiteReportNamesTheHostButNoPath(t *testing.T) {
	s := newShop()
	in := s.addFailingSite(time.Minute)
	in.Spec.Host = "shop.example"
	in.Status.Errors.Detail = &object.ErrorDetail{Paths: []object.FailingPath{{Path: "POST /checkout", Status: 502, Critical: true}}}
	found := problem.Find(s.Cluster())[0]
	report := fmt.Sprint(found.Report())
	if !strings.Contains(report, "shop.example") || !strings.Contains(report, "502") || strings.Contains(report, "checkout") {
		t.Errorf("a notification gets %s", report)
	}
	if !strings.Contains(found.Why, "POST /checkout") {
		t.Errorf("berth status shows %q", found.Why)
	}
}

func TestJobFailsSinceItsFirstFailedRun(t *testing.T) {
	s := newShop()
	job := &object.Job{Meta: meta(object.KindJob, "report"), Spec: object.JobSpec{Schedule: "* * * * *"}}
	for i, phase := range []object.JobPhase{object.JobFailed, object.JobSucceeded, object.JobFailed, object.JobFailed} {
		job.Status.Runs = append(job.Status.Runs, object.JobRun{Phase: phase, Ended: s.Now.Add(time.Duration(i-4) * time.Minute)})
	}
	s.Objects = append(s.Objects, job)
	if got := problem.Find(s.Cluster())[0]; got.At != job.Status.Runs[2].Ended.UnixMilli() {
		t.Errorf("%s %s", got.Title, got.Since)
	}
}

func TestNoRollbackToZeroReplicasIsAdvised(t *testing.T) {
	s := newShop()
	s.addFailingSite(time.Minute)
	cluster := s.Cluster()
	cluster.Whole = func(object.Ref) *object.Revision {
		stopped := &object.Deployment{Meta: meta(object.KindDeployment, "web")}
		return &object.Revision{Spec: object.RevisionSpec{Changes: []object.RevisionChange{{Ref: stopped.Ref(), Before: object.Any{Object: stopped}}}}}
	}
	if got := fmt.Sprint(problem.Find(cluster)[0].Ways); strings.Contains(got, "rollback") {
		t.Errorf("the advice is %s", got)
	}
}
