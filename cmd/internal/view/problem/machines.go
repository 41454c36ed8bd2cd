package problem

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// nodesLack reports whether some nodes are unavailable or unschedulable, so that there is less
// room.
func (x *finder) nodesLack() bool {
	return slices.ContainsFunc(x.Objects, func(o object.Object) bool {
		n, ok := o.(*object.Node)
		return ok && (n.Status.Condition != object.NodeReady || n.Spec.Unschedulable || n.Spec.Drain)
	})
}

// nodeProblem adds the problem of a node that is unavailable, cordoned or drained, and that of its network.
func (x *finder) nodeProblem(n *object.Node) {
	if why := monitor.OwnNetworkProblem(n, x.get); why != "" {
		x.add(n.Ref().String()+aspect+"network", Problem{Health: Failing, Rank: rankFailing, Title: "Node " + n.Name + " has a network problem", Why: why,
			Look: x.command("describe %s", n.Ref()), sort: "nodes have a network problem", subject: n.Name, cause: x.outageOfNode(n.Name)})
	}
	how := strings.ReplaceAll(string(n.Status.Condition), "_", " ")
	if monitor.Silent(n) {
		how = "silent"
	}
	if how == "" || !isDown(n) && !n.Spec.Drain && !n.Spec.Unschedulable {
		return // it has just joined, or is healthy
	}
	t := Problem{Health: Failing, Rank: rankFailing, Title: "Node " + n.Name + " is " + how, Why: n.Status.Message, Look: x.command("describe %s", n.Ref()), sort: "nodes are " + how, subject: n.Name}
	var wait []string
	moving := 0
	for _, pods := range x.Pods {
		for _, p := range pods {
			switch {
			case x.nodeOf(p) != n.Name:
			case waitsForNode(p):
				wait = append(wait, p.Namespace+"/"+p.Name)
			case !p.Terminal() && !p.Owner.IsZero() && p.Owner.Kind != object.KindDaemonSet:
				moving++
			}
		}
	}
	slices.Sort(wait)
	if n.Spec.Drain {
		t.Delay = rebootDelay
		t.Title += " after a drain"
	}
	switch {
	case monitor.Silent(n):
		t.Why = "Its heartbeat is overdue. Services avoid its pods while others can serve."
		x.since(&t, n.Status.SilentSince)
	case n.Status.Condition != object.NodeReady:
		x.since(&t, n.Status.Since)
		if len(wait) > 0 {
			t.Harm = phrase.Verb(len(wait), "pod", "waits", "wait") + " for it: " + phrase.Names(wait) + "."
		}
		if n.Status.Condition == object.NodeLost {
			t.Why = cmp.Or(t.Why, "the masters get no heartbeat from it") + "\nPods that are not tied to it start on other nodes. It returns by itself when the machine and berth node run again."
			if command := x.giveUpCommand(n.Name); command != "" {
				t.Ways = []Way{{"If it is permanently off: start these pods on other nodes", x.command("%s", command)}}
			}
		}
	default:
		t.Health, t.Rank, t.sort = Stopping, rankKnown, "nodes accept no pods"
		t.Title = "Node " + n.Name + " is cordoned"
		t.Why = "It accepts no new pods."
		t.Deliberate = true
		if n.Spec.Drain {
			t.Title, t.Why = "Node "+n.Name+" is drained", "It accepts no pods."
			if moving > 0 {
				t.Title, t.Why = "Node "+n.Name+" is being drained", phrase.Plural(moving, "pod")+" left." // of those that can move
			}
		}
		x.since(&t, n.ChangedAt)
		if n.ChangedBy != "" {
			t.Changed = "Last change: by " + n.ChangedBy
		}
		t.Ways = []Way{{"Make it schedulable", x.command("node uncordon %s", n.Name)}}
	}
	x.add(n.Ref().String(), t)
}

// quorum adds the problem that there is no leader.
func (x *finder) quorum() {
	if x.LeaderlessSince.IsZero() {
		return
	}
	t := Problem{Health: Failing, Rank: rankOutage, Title: "There is no leader", Look: x.command("master list"),
		Why: "Master " + x.Status.Self + " answers, but has no leader." + WithoutQuorum(len(x.Status.Masters))}
	x.since(&t, x.LeaderlessSince)
	x.add("masters", t)
}

// WithoutQuorum returns a further line that explains the loss of the quorum, or "" if the masters are unknown.
func WithoutQuorum(masters int) string {
	if masters == 0 {
		return ""
	}
	return fmt.Sprintf("\nPods keep running, but nothing can be changed and lost pods are not replaced. %d of %s have to run and reach each other.", masters/2+1, phrase.Plural(masters, "master"))
}

// masterProblem adds the problem of one master.
func (x *finder) masterProblem(m object.Master) {
	t := Problem{Health: Failing, Rank: rankFailing, Look: x.command("master list")}
	if !m.Alive && !m.Unknown && !m.Leader {
		alive := 0
		for _, o := range x.Status.Masters {
			if o.Alive || o.Leader {
				alive++
			}
		}
		need := len(x.Status.Masters)/2 + 1
		t.Title = "Master " + m.Name + " is silent"
		t.Why = fmt.Sprintf("%d of %s answer", alive, phrase.Plural(len(x.Status.Masters), "master"))
		if spare := alive - need; spare > 0 {
			t.Why += fmt.Sprintf("; %d more may fail.", spare)
		} else {
			t.Why += "; if one more fails, nothing can be changed."
		}
		x.since(&t, m.SilentSince)
		t.cause, t.effect = x.outageOfMaster(m), t.Why
	}
	if m.Problem != "" {
		t.Title = cmp.Or(t.Title, "Master "+m.Name+" has a problem")
		t.Why = strings.TrimSpace(m.Problem + "\n" + t.Why)
	}
	if m.ClockOff != "" {
		t.Title = cmp.Or(t.Title, "The clock of master "+m.Name+" is wrong")
		t.Why = strings.TrimSpace(t.Why + "\nIts clock is " + m.ClockOff + " the other masters'. Correct it: certificates, tokens and deadlines depend on it.")
	}
	if t.Title != "" {
		x.add("master/"+m.Name, t)
	}
}
