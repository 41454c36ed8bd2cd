package dashboard

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// Of a node that is full by requests and empty by use, both can be seen; of one that did
// not answer, that too.
func TestUseBesideRequests(t *testing.T) {
	s := dashboardOf(2, 2)
	for _, o := range s.Objects {
		switch o := o.(type) {
		case *object.Node:
			o.Status.CPU, o.Status.Memory = 4000, 8<<30
		case *object.Pod:
			o.Spec.CPU, o.Spec.Memory = 3600, 1<<30
		}
	}
	s.Objects = append(s.Objects, &object.Pod{Meta: meta(object.KindPod, "ended"), Spec: object.PodSpec{Node: "n1", CPU: 400, Stop: true}, Status: object.PodStatus{Phase: object.PodStopped}})
	unknown := s.Cards()["node/n1"].(nodeCard)
	if unknown.CPU.Requested != 90 || unknown.CPU.Used != nil || unknown.Unused != 0 || !strings.Contains(unknown.Words, "not known yet") {
		t.Errorf("%+v", unknown)
	}
	whole := object.Resource{CPU: 4000, Memory: 8 << 30}
	s.Usage = Measured{Time: s.Now, Nodes: []object.NodeUsage{
		{Node: "n1", Used: &object.Resource{CPU: 200, Memory: 1 << 28}, Capacity: whole}, {Node: "n2", Capacity: whole, Message: "did not answer\x1b[2J"}}}
	cards := s.Cards()
	n1, n2 := cards["node/n1"].(nodeCard), cards["node/n2"].(nodeCard)
	if n1.CPU.Text != "5% / 90%" || n1.Full != 90 || n1.Unused != 85 || n1.UnusedText != "85% unused" {
		t.Errorf("%+v", n1)
	}
	if n2.CPU.Text != "? / 90%" || !strings.HasSuffix(n2.Words, `The usage is unknown: did not answer\x1b[2J`) {
		t.Errorf("%+v", n2)
	}
	if u := cards["usage"].(usageCard); !strings.HasPrefix(u.Text, "CPU: 90% requested, 5% used") || u.Problem != "1 of 2 nodes did not report their usage" {
		t.Errorf("%+v", u)
	}
	s.Usage.Error = errors.New("no leader")
	if u := s.Cards()["usage"].(usageCard); u.Text == "" || u.Problem != "Cannot measure the usage: no leader" {
		t.Errorf("%+v", u)
	}
}

func TestMasters(t *testing.T) {
	s := dashboardOf(1, 1)
	s.Status.Masters = []object.Master{{Name: "m1", Leader: true, Alive: true}, {Name: "m2", SilentSince: s.Now.Add(-3 * time.Minute)}, {Name: "m3", Alive: true, Problem: "its disk is full"},
		{Name: "m4", Alive: true, ClockOff: "168h behind"}, {Name: "m5", Alive: true}}
	cards := s.Cards()
	for name, want := range map[string][2]string{
		"m1": {"leader", ""}, "m2": {"silent for 3m", "Master m2 is silent"}, "m3": {"follower, its disk is full", "Master m3 has a problem"},
		"m4": {"follower, its clock is 168h behind", "The clock of master m4 is wrong"}, "m5": {"follower", ""},
	} {
		t5, _ := cards["problem/master/"+name].(problem.Problem)
		if c := cards["master/"+name].(masterCard); c.Text != want[0] || t5.Title != want[1] || (c.Health == healthFailing) != (want[1] != "") {
			t.Errorf("%+v, %+v", c, t5)
		}
	}
	if p := cards["problem/master/m2"].(problem.Problem); p.Since != "for 3m, since "+s.Now.Add(-3*time.Minute).Local().Format("15:04") || !strings.HasPrefix(p.Why, "4 of 5 masters answer; 1 more may fail") {
		t.Errorf("%+v", p)
	}
}

// A page without news from the masters shows since when, why, and what to do.
func TestOldPicture(t *testing.T) {
	s := dashboardOf(1, 1)
	s.FaultSince, s.Fault = s.Now.Add(-time.Minute), &object.Error{Code: object.CodeUnauthorized, Message: "the certificate of ann expired", Hint: "Log in again."}
	cards := s.Cards()
	p := cards["problem/connection"].(problem.Problem)
	if p.Title != "The login of this page has expired" || !strings.HasPrefix(p.Why, "the certificate of ann expired\nLog in again.\n") {
		t.Errorf("%+v", p)
	}
	if h := cards["head"].(headCard); h.Old != "as it was at "+s.FaultSince.Local().Format("15:04:05") || h.Health != healthFailing {
		t.Errorf("%+v", h)
	}
}
