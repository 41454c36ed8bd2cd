package agent

import (
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/internal/avoid"
)

// openingPeriod is how often a node that has just booted checks whether its ingress can open.
const openingPeriod = 100 * time.Millisecond

// opening keeps views from the ingress, and so its ports closed, until the node can answer requests. Clients and load
// balancers try another node if a port is closed, but not after an error.
type opening struct {
	began time.Time
	done  bool
	check <-chan time.Time // nil when it is done
}

// tools returns the tools that get views now.
func (p *applier) tools() []NamedTool {
	if p.opening.done {
		return p.a.cfg.Tools
	}
	return slices.DeleteFunc(slices.Clone(p.a.cfg.Tools), func(t NamedTool) bool {
		_, isIngress := t.NetworkTool.(balancedTool)
		return isIngress
	})
}

// beginOpening holds the ingress back, unless only the agent has restarted and the routes and pods are still there.
func (p *applier) beginOpening() {
	tool, ok := toolOf[balancedTool](p.a)
	p.opening = opening{began: time.Now(), done: !ok || tool.Resumes()}
}

// openIngress gives the ingress its first view when that is due. It reports whether all tools that get views have the
// newest one.
func (p *applier) openIngress(ctx context.Context) bool {
	obstacle := p.obstacle()
	mastersAnswer := time.Since(p.a.reports.lastAnswer()) < timing.Suspicion
	viewIsComing := mastersAnswer && !p.received
	if obstacle != "" && (viewIsComing || time.Since(p.opening.began) < timing.BootWait) {
		p.opening.check = time.After(openingPeriod)
		return p.applied != nil
	}
	if obstacle != "" {
		p.a.log.Warn("the ingress no longer waits for the rest of the node", "obstacle", obstacle)
	}
	p.opening = opening{done: true}
	p.applied, p.again = nil, nil
	return p.applyNewest(ctx)
}

// obstacle returns why the ingress might fail requests that another node would answer, or "".
func (p *applier) obstacle() string {
	a := p.a
	isThisNodeSilent := func(n *object.Node) bool { return n.Name == a.cfg.Node && !avoid.Reports(n) }
	switch {
	case !p.received:
		return "the masters have not sent the network state"
	case p.applied == nil:
		return "the network state cannot be applied"
	case len(p.newest.Ingresses) == 0:
		return ""
	case !a.reports.freshness.confirmed():
		return "the leader has not confirmed that the network state is current"
	case slices.ContainsFunc(p.newest.Nodes, isThisNodeSilent):
		return "the other nodes do not know that this one is back"
	case a.cfg.NetworkStatus != nil && !a.cfg.NetworkStatus().Probed:
		return "the paths to other nodes have not been tested"
	case slices.ContainsFunc(p.newest.Endpoints, a.listsStoppedPod):
		return "services still list pods that the boot has stopped"
	}
	return ""
}

// listsStoppedPod reports whether a service sends traffic to a pod of this node that is not ready.
func (a *Agent) listsStoppedPod(e *object.Endpoints) bool {
	return slices.ContainsFunc(e.Spec.Ready, func(x object.Endpoint) bool {
		if x.Node != a.cfg.Node || x.Unready {
			return false
		}
		a.mu.Lock()
		w := a.workers[object.Ref{Kind: object.KindPod, Namespace: e.Namespace, Name: x.Pod}]
		a.mu.Unlock()
		return w == nil || !w.current().Ready
	})
}
