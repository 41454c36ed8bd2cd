package nodereport

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// members is a stateful set whose members a, b and c run on nodes of the same names.
type members struct {
	t     *testing.T
	store *state.Store
}

var membersRef = object.Ref{Kind: object.KindStatefulSet, Namespace: "default", Name: "db"}

func newMembers(t *testing.T) members {
	template := &object.PodTemplate{Containers: []object.Container{{Primary: &object.PrimaryProbe{}}}}
	var c object.Changeset
	for i, name := range []string{"a", "b", "c"} {
		c.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}, Status: object.NodeStatus{Condition: object.NodeReady}})
		c.Create(&object.Pod{
			Meta: object.Meta{Kind: object.KindPod, Namespace: "default", Name: name, Owner: membersRef},
			Spec: object.PodSpec{Pod: template, Node: name, Ordinal: i},
		})
	}
	m := members{t, state.New()}
	m.apply(c)
	return m
}

func (m members) apply(c object.Changeset) {
	m.t.Helper()
	if c.Empty() {
		return
	}
	if _, err := m.store.Apply(m.store.Snapshot().Index()+1, c); err != nil {
		m.t.Fatal(err)
	}
}

// write returns the changes of a step such as "a claims".
func (m members) write(step string) (c object.Changeset) {
	v := m.store.Snapshot()
	name, action, _ := strings.Cut(step, " ")
	pod, _ := v.Get(object.Ref{Kind: object.KindPod, Namespace: "default", Name: name})
	status := object.PodStatus{Phase: object.PodRunning, Ready: action != "restarts", Primary: action == "claims"}
	from := Sender{Node: name, Format: object.Format}
	switch action {
	case "is deleted":
		c.Delete(pod)
	case "is silent":
		node, _ := v.Get(object.Ref{Kind: object.KindNode, Name: name})
		c.SetStatus(node, &object.NodeStatus{Condition: object.NodeReady, SilentSince: time.Unix(1, 0)})
	case "sends a heartbeat":
		Write(v, &c, from, object.Report{}, object.Format)
	case "claims", "follows", "restarts":
		Write(v, &c, from, object.Report{Pods: []object.PodReport{{Ref: pod.Ref(), Created: pod.Head().Created, Status: status}}}, object.Format)
	default:
		m.t.Fatalf("unknown step %q", step)
	}
	return c
}

func (m members) primary() string {
	if p := m.store.Snapshot().PrimaryOf(membersRef); p != nil {
		return p.Name
	}
	return ""
}

func TestPrimaryRole(t *testing.T) {
	for steps, want := range map[string]string{
		"a claims, b claims":                                    "b",
		"b claims, a claims":                                    "a",
		"a claims, a follows":                                   "",
		"a claims, a is silent":                                 "a",
		"a claims, b claims, a claims":                          "b",
		"a claims, b claims, b follows":                         "",
		"a claims, b claims, b is deleted":                      "",
		"a claims, b claims, b follows, a sends a heartbeat":    "a",
		"a claims, b claims, b is silent, a claims":             "b",
		"a claims, b claims, a follows, a claims":               "a",
		"a claims, a restarts, a claims":                        "a",
		"a claims, a restarts, b claims, a claims":              "b",
		"a claims, a restarts, b claims, b is silent, a claims": "a",
		"c is silent, b claims, c claims, c claims":             "b",
		"a claims, a is silent, b is silent, b claims":          "b",
	} {
		m := newMembers(t)
		for step := range strings.SplitSeq(steps, ", ") {
			m.apply(m.write(step))
			if strings.HasSuffix(step, "claims") && len(m.write(step).Changes) > 0 {
				t.Errorf("%s: a repetition of %q is written again", steps, step)
			}
		}
		if got := m.primary(); got != want {
			t.Errorf("%s: the primary is %q, want %q", steps, got, want)
		}
	}
}

func TestSimultaneousClaimsLeaveOnePrimary(t *testing.T) {
	m := newMembers(t)
	a, b := m.write("a claims"), m.write("b claims")
	m.apply(a)
	m.apply(b)
	winner := m.primary()
	m.apply(m.write(winner + " sends a heartbeat"))
	m.apply(m.write(winner + " follows"))
	if got := m.primary(); got != "" {
		t.Errorf("%s has got the role without a report", got)
	}
}
