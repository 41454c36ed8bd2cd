package dashboard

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
func (x *cardSet) nodesLack() bool {
	return slices.ContainsFunc(x.Objects, func(o object.Object) bool {
		n, ok := o.(*object.Node)
		return ok && (n.Status.Condition != object.NodeReady || n.Spec.Unschedulable || n.Spec.Drain)
	})
}

// nodeProblem adds the problem of a node that is unavailable, cordoned or drained, and that of its network.
func (x *cardSet) nodeProblem(n *object.Node) {
	if why := monitor.NetworkProblem(n); why != "" {
		x.problem(n.Ref().String()+"/network", problem{Health: healthFailing, Rank: rankFailing, Title: "Node " + n.Name + " has a network problem", Why: why,
			Look: x.command("describe %s", n.Ref()), sort: "nodes have a network problem", subject: n.Name})
	}
	if monitor.Silent(n) {
		x.problem(n.Ref().String()+"/silent", problem{Health: healthFailing, Rank: rankFailing, Title: "Node " + n.Name + " is silent",
			Why:  "Its heartbeat is overdue. Services avoid its pods while others can serve.",
			Look: x.command("describe %s", n.Ref()), sort: "nodes are silent", subject: n.Name})
	}
	how := strings.ReplaceAll(string(n.Status.Condition), "_", " ")
	if how == "" || n.Status.Condition == object.NodeReady && !n.Spec.Drain && !n.Spec.Unschedulable {
		return // it has just joined, or is healthy
	}
	t := problem{Health: healthFailing, Rank: rankFailing, Title: "Node " + n.Name + " is " + how, Why: n.Status.Message, Look: x.command("describe %s", n.Ref()), sort: "nodes are " + how, subject: n.Name}
	var wait []string
	moving := 0
	for _, pods := range x.pods {
		for _, p := range pods {
			switch {
			case p.Spec.Node != n.Name:
			case p.Returns() && !p.StandsBy():
				wait = append(wait, p.Namespace+"/"+p.Name)
			case !p.Terminal() && !p.Owner.IsZero():
				moving++
			}
		}
	}
	slices.Sort(wait)
	switch {
	case n.Status.Condition != object.NodeReady:
		x.since(&t, n.Status.Since)
		if len(wait) > 0 {
			t.Harm = phrase.Verb(len(wait), "pod", "waits", "wait") + " for it: " + phrase.Names(wait) + "."
		}
		if n.Status.Condition == object.NodeLost {
			t.Why = cmp.Or(t.Why, "the masters get no heartbeat from it") + "\nIts other pods start on other nodes. It returns by itself when the machine and berth node run again."
			if command := x.giveUpCommand(n.Name); command != "" {
				t.Ways = []way{{"If it is permanently off: start these pods on other nodes", x.command("%s", command)}}
			}
		}
	default:
		t.Health, t.Rank, t.sort = healthStopping, rankKnown, "nodes accept no pods"
		t.Title = "Node " + n.Name + " is cordoned"
		t.Why = "It accepts no new pods."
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
		t.Ways = []way{{"Make it schedulable", x.command("node uncordon %s", n.Name)}}
	}
	x.problem(n.Ref().String(), t)
}

// quorum adds the problem that no master answers, or that there is no leader.
func (x *cardSet) quorum() {
	t := problem{Health: healthFailing, Rank: rankOutage, Look: x.command("master list")}
	need := len(x.Status.Masters)/2 + 1
	means := fmt.Sprintf("\nPods keep running, but nothing can be changed and lost pods are not replaced. %d of %s have to run and reach each other.", need, phrase.Plural(len(x.Status.Masters), "master"))
	switch {
	case x.silent():
		if x.Fault != nil {
			return // that problem has the cause
		}
		t.Title, t.Why = "No master answers", "This page shows the cluster as it was then."
		if x.Waiting {
			t.Why = "This page shows the cluster as soon as one does."
		}
		x.since(&t, x.Heard)
	case !x.Led.IsZero() && x.Now.Sub(x.Led) > mastersTime:
		t.Title, t.Why = "There is no leader", "Master "+x.Status.Self+" answers, but has no leader."
		x.since(&t, x.Led)
	default:
		return
	}
	if len(x.Status.Masters) > 0 {
		t.Why += means
	}
	x.problem("masters", t)
}

// masterProblem adds the problem of one master.
func (x *cardSet) masterProblem(m object.Master) {
	t := problem{Health: healthFailing, Rank: rankFailing, Look: x.command("master list")}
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
		x.problem("master/"+m.Name, t)
	}
}
