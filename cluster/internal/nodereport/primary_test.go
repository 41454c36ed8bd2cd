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
func (m members) write(step string) object.Changeset { return m.writeAt(step, time.Time{}) }

func (m members) writeAt(step string, now time.Time) object.Changeset {
	c := object.Changeset{Time: now}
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

// Both nodes were lost. Meanwhile, b was promoted, and a has not noticed that yet.
func TestPrimaryRoleAfterTwoNodesReturn(t *testing.T) {
	lost := time.Unix(1000, 0)
	returned := lost.Add(time.Hour)
	for name, test := range map[string]struct {
		first, second string
		delay         time.Duration
		want          string
	}{
		"the successor reports first":      {"b", "a", time.Second, "b"},
		"the former primary reports first": {"a", "b", time.Second, "b"},
		"the primary has kept its claim":   {"a", "b", time.Minute, "a"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMembers(t)
			m.apply(m.write("a claims"))
			m.lose("a", lost)
			m.lose("b", lost)
			m.apply(m.writeAt(test.first+" claims", returned))
			m.apply(m.writeAt(test.second+" claims", returned.Add(test.delay)))
			if got := m.primary(); got != test.want {
				t.Errorf("the primary is %q, want %q", got, test.want)
			}
		})
	}
}

// lose marks a node and its member as lost, as the masters do.
func (m members) lose(name string, since time.Time) {
	v := m.store.Snapshot()
	node, _ := v.Get(object.Ref{Kind: object.KindNode, Name: name})
	pod, _ := state.Find[*object.Pod](v, object.Ref{Kind: object.KindPod, Namespace: "default", Name: name})
	status := pod.Status
	status.Phase, status.Ready = object.PodLost, false
	var c object.Changeset
	c.SetStatus(node, &object.NodeStatus{Condition: object.NodeLost, Since: since, SilentSince: since})
	c.SetStatus(pod, &status)
	m.apply(c)
}

// The node of b is lost, but b may still serve, for example if only its agent is down.
func TestReturningFormerPrimaryYieldsToALostOne(t *testing.T) {
	returned := time.Unix(3000, 0)
	for _, test := range []struct {
		next  string
		delay time.Duration
		want  string
	}{
		{"b claims", time.Second, "b"},
		{"a sends a heartbeat", time.Second, ""},
		{"a sends a heartbeat", time.Minute, "a"},
	} {
		m := newMembers(t)
		m.apply(m.write("a claims"))
		m.lose("a", time.Unix(1000, 0))
		m.apply(m.write("b claims"))
		m.lose("b", time.Unix(2000, 0))
		m.apply(m.writeAt("a claims", returned))
		m.apply(m.writeAt(test.next, returned.Add(test.delay)))
		if got := m.primary(); got != test.want {
			t.Errorf("%s after %s: the primary is %q, want %q", test.next, test.delay, got, test.want)
		}
	}
}
