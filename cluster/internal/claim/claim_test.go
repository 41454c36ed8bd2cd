package claim

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

var original = object.NodeMachine{Address: "10.0.0.1:7410", Source: "10.0.0.1", Boot: "a", Hardware: "02:01"}

func TestIsFrom(t *testing.T) {
	for _, c := range []struct {
		name, header, source string
		want                 bool
	}{
		{"restarted agent", "10.0.0.1:7410,a,02:01,p", "10.0.0.1", true},
		{"reboot", "10.0.0.1:7410,b,02:01,p", "10.0.0.1", true},
		{"new address", "[fd00::2]:7410,a,02:01,p", "fd00::2", true},
		{"later release", "10.0.0.1:7410,a,02:01,p,more", "10.0.0.1", true},
		{"copy", "10.0.0.2:7410,b,02:02,p", "10.0.0.2", false},
		{"copy in an identical private network", "10.0.0.1:7410,b,02:01,p", "192.0.2.7", false},
		{"copy behind the same NAT", "10.0.0.1:7410,b,02:02,p", "10.0.0.1", false},
		{"copy on the same host", "10.0.0.1:7411,b,02:01,p", "10.0.0.1", false},
	} {
		claim, err := Decode(c.header, c.source)
		if err != nil || claim.IsFrom(original) != c.want {
			t.Errorf("%s: IsFrom is not %v (error: %v)", c.name, c.want, err)
		}
	}
}

func TestDecodeRefusesOtherText(t *testing.T) {
	for _, header := range []string{"a:1", "a:1,,,p", "a\x1b[2J:1,b,,p", strings.Repeat("a", 1000) + ",b,,p"} {
		if _, err := Decode(header, ""); !object.IsCode(err, object.CodeInvalid) {
			t.Errorf("Decode(%q) returned %v", header, err)
		}
	}
}

func TestArbiter(t *testing.T) {
	// A step without a process is a report of the holder.
	type step struct {
		second  int
		process string
		want    Verdict
	}
	report := func(second int) step { return step{second: second} }
	for _, c := range []struct {
		name      string
		condition object.NodeCondition
		steps     []step
	}{
		{"the holder keeps reporting", object.NodeReady, []step{report(50), {51, "a", Wait}, report(55), {56, "a", Wait}, report(60), {61, "a", Refuse}}},
		{"the holder has stopped", object.NodeReady, []step{report(50), {51, "a", Wait}, {70, "a", Wait}, {71, "a", Succeed}, {72, "a", Succeed}}},
		{"its last report is delayed", object.NodeReady, []step{report(50), {51, "a", Wait}, report(59), {60, "a", Wait}, {80, "a", Succeed}}},
		{"a new leader has heard nothing", object.NodeReady, []step{{1, "a", Wait}, {20, "a", Wait}, {21, "a", Succeed}}},
		{"a lost node has one successor", object.NodeLost, []step{{1, "a", Succeed}, {1, "b", Wait}}},
		{"a lost node has just returned", object.NodeLost, []step{report(50), {51, "a", Wait}}},
		{"a refused machine is started in place of the holder", object.NodeReady, []step{{1, "a", Wait}, report(5), report(10), {11, "a", Refuse}, {15, "b", Wait}, {31, "b", Succeed}}},
	} {
		began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
		arbiter := NewArbiter(5*time.Second, began)
		node := &object.Node{Meta: object.Meta{Name: "n1"}, Status: object.NodeStatus{Condition: c.condition, Machine: original}}
		for _, s := range c.steps {
			now := began.Add(time.Duration(s.second) * time.Second)
			if s.process == "" {
				arbiter.Heard(node.Name, now)
			} else if got := arbiter.Decide(node, Claim{Process: s.process}, now); got != s.want {
				t.Errorf("%s: the verdict at second %d is %d, want %d", c.name, s.second, got, s.want)
			}
		}
	}
}
