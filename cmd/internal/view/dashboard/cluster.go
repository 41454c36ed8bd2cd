package dashboard

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// podHealth returns the state of a pod on the page.
func podHealth(p *object.Pod) string {
	_, failing := p.Failing()
	switch {
	case p.Spec.Stop && !p.Terminal():
		return healthStopping
	case failing, display.StateColor(p.Status.Reason) == display.Red, display.StateColor(string(p.Status.Phase)) == display.Red:
		return healthFailing
	case p.Status.Ready, p.Status.Phase == object.PodSucceeded:
		return healthReady
	case p.Spec.Node == "":
		return healthPending
	}
	return healthStarting
}

type podCard struct {
	Name     string `json:"name"`
	Space    string `json:"namespace"`
	Label    string `json:"label,omitempty"` // replaces the name if pods are in several namespaces
	Node     string `json:"node,omitempty"`
	Workload string `json:"workload"`
	Status   string `json:"status"`
	Health   string `json:"health"`
	Old      bool   `json:"old,omitempty"` // of a version that is being replaced
}

func (x *cardSet) pod(p *object.Pod) {
	if p.IsRun() && p.Terminal() {
		return // it is kept for its log, and uses no resources
	}
	top := x.Workload(p)
	c := podCard{Name: p.Name, Space: p.Namespace, Node: p.Spec.Node, Workload: top.String(), Status: view.PodStatus(p), Health: podHealth(p)}
	if w, ok := x.ByRef[top].(object.Workload); ok && top.Kind.Rolls() {
		r, _ := w.Rollout()
		c.Old = r.Status.Set != "" && survey.VersionOf(p) != r.Status.Set
	}
	if role := view.PodRole(p, x.HasRoles(top)); role != "" {
		c.Status += ", " + role
	}
	if len(x.podSpaces) > 1 {
		c.Label = p.Namespace + "/" + p.Name
	}
	x.cards["pod/"+p.Namespace+"/"+p.Name] = c
}

// requests are the total requests of the pods bound to a node.
type requests struct {
	object.Resource
	pods int
}

// addRequests adds the requests of a pod to its node, as the scheduler does.
func (x *cardSet) addRequests(p *object.Pod) {
	if p.Spec.Node == "" || p.Terminal() && !p.Returns() {
		return
	}
	r := x.requests[p.Spec.Node]
	r.CPU, r.Memory, r.pods = r.CPU+p.Spec.CPU, r.Memory+p.Spec.Memory, r.pods+1
	x.requests[p.Spec.Node] = r
}

type nodeCard struct {
	Name   string `json:"name"`
	Zone   string `json:"zone,omitempty"`
	Text   string `json:"text"`
	Health string `json:"health"`
	Pods   int    `json:"pods"`
	CPU    share  `json:"cpu"`
	Memory share  `json:"memory"`
	Words  string `json:"words"` // the shares as text, for screen readers
	// Full and Unused order the nodes: by the greater share that is requested, and by the greater
	// share that is requested but unused. -1 comes last.
	Full       int    `json:"full"`
	Unused     int    `json:"unused"`
	UnusedText string `json:"unused_text"` // replaces Text in that order
}

// share is how much of a resource is requested and used, in percent of the capacity.
type share struct {
	Requested int    `json:"requested"`
	Used      *int   `json:"used,omitempty"` // nil: unknown
	Text      string `json:"text"`
}

// shareOf returns the shares of a capacity; a negative used means unknown.
func shareOf[T ~int64](used, requested, capacity T) share {
	s := share{Requested: percent(requested, capacity)}
	if used >= 0 && capacity > 0 {
		u := percent(used, capacity)
		s.Used, s.Text = &u, fmt.Sprintf("%d%% / %d%%", u, s.Requested)
		return s
	}
	s.Text = fmt.Sprintf("? / %d%%", s.Requested)
	return s
}

// percent returns a percentage, rounded up: only a full node has 100.
func percent[T ~int64](part, whole T) int {
	if whole <= 0 {
		return 0
	}
	return int((part*100 + whole - 1) / whole)
}

// unused returns how much is requested but unused, 0 if the usage is unknown.
func (s share) unused() int {
	if s.Used == nil {
		return 0
	}
	return max(0, s.Requested-*s.Used)
}

func (x *cardSet) node(n *object.Node) {
	r := x.requests[n.Name]
	c := nodeCard{Name: n.Name, Zone: n.Labels["zone"], Text: strings.TrimPrefix(view.Cell(object.KindNode, "STATUS", n, x.Now), "ready, "), Health: healthReady, Pods: r.pods}
	if c.Text == string(object.NodeReady) {
		c.Text = phrase.Plural(r.pods, "pod")
	}
	if x.Limited && n.Status.CPU == 0 {
		c.Text, c.Words, c.UnusedText, c.Unused = phrase.Plural(r.pods, "pod"), "Only the pods that you may see; you may not read the node itself.", "usage unknown", -1
		x.cards["node/"+n.Name] = c
		return
	}
	used := object.Resource{CPU: -1, Memory: -1}
	why := ""
	if u := x.used[n.Name]; u != nil && u.Used != nil {
		used = *u.Used
	} else if u != nil {
		why = u.Message
	}
	c.CPU, c.Memory = shareOf(used.CPU, r.CPU, n.Status.CPU), shareOf(used.Memory, r.Memory, n.Status.Memory)
	c.Words = fmt.Sprintf("Requested: %d%% of %s cpu, %d%% of %s memory. ", c.CPU.Requested, n.Status.CPU, c.Memory.Requested, n.Status.Memory.Human())
	switch {
	case used.CPU >= 0:
		c.Words += fmt.Sprintf("Used: %d%% and %d%%.", *cmp.Or(c.CPU.Used, new(int)), *cmp.Or(c.Memory.Used, new(int)))
	case why != "":
		c.Words += "The usage is unknown: " + display.OneLine(why)
	default:
		c.Words += "The usage is not known yet."
	}
	c.Full, c.Unused = max(c.CPU.Requested, c.Memory.Requested), max(c.CPU.unused(), c.Memory.unused())
	switch {
	case c.Text != phrase.Plural(r.pods, "pod"): // that is more important
		c.UnusedText = c.Text
	case used.CPU < 0:
		c.UnusedText = "usage unknown"
	default:
		c.UnusedText = fmt.Sprintf("%d%% unused", c.Unused)
	}
	switch {
	case n.Status.Condition != object.NodeReady:
		c.Health, c.Full, c.Unused = healthFailing, -1, -1 // it has no room for pods
	case n.Spec.Drain || n.Spec.Unschedulable:
		c.Health = healthStopping
	}
	x.cards["node/"+n.Name] = c
}

type usageCard struct {
	Text    string `json:"text"`
	Problem string `json:"problem,omitempty"`
	At      int64  `json:"at"` // changes with each measurement
}

// addUsage adds the last measurement, with the total requests and usage of the cluster.
func (x *cardSet) addUsage() {
	x.used = make(map[string]*object.NodeUsage, len(x.Usage.Nodes))
	var used, requested, capacity object.Resource
	silent := 0
	for i := range x.Usage.Nodes {
		u := &x.Usage.Nodes[i]
		x.used[u.Node] = u
		if u.Used == nil {
			silent++
			continue
		}
		used, requested, capacity = used.Add(*u.Used), requested.Add(x.requests[u.Node].Resource), capacity.Add(u.Capacity)
	}
	c := usageCard{At: x.Usage.Time.UnixMilli()}
	if capacity.CPU > 0 {
		c.Text = fmt.Sprintf("CPU: %d%% requested, %d%% used. Memory: %d%% requested, %d%% used. Measured at %s", percent(requested.CPU, capacity.CPU), percent(used.CPU, capacity.CPU),
			percent(requested.Memory, capacity.Memory), percent(used.Memory, capacity.Memory), x.Usage.Time.Local().Format("15:04:05"))
	}
	switch {
	case x.Status.Simulated:
		c.Text = "The nodes are simulated, so there is no usage to measure."
	case x.Usage.Error != nil:
		c.Problem = "Cannot measure the usage: " + display.OneLine(x.Usage.Error.Error())
	case silent > 0:
		c.Problem = fmt.Sprintf("%d of %s did not report their usage", silent, phrase.Plural(len(x.Usage.Nodes), "node"))
	}
	if c.Text != "" || c.Problem != "" {
		x.cards["usage"] = c
	}
}

type serviceCard struct {
	Name   string   `json:"name"`
	Space  string   `json:"namespace"`
	Host   string   `json:"host"`
	Ports  string   `json:"ports"`
	Text   string   `json:"text"`
	Health string   `json:"health"`
	Pods   []string `json:"pods"` // its ready pods
}

func (x *cardSet) service(s *object.Service) {
	c := serviceCard{Name: s.Name, Space: s.Namespace, Host: s.Host(), Ports: view.Cell(object.KindService, "PORTS", s, x.Now), Health: healthReady, Pods: []string{}}
	if e, ok := x.ByRef[object.Ref{Kind: object.KindEndpoints, Namespace: s.Namespace, Name: s.Name}].(*object.Endpoints); ok {
		for _, p := range e.Spec.Ready {
			if !p.Unready {
				c.Pods = append(c.Pods, s.Namespace+"/"+p.Pod)
			}
		}
	}
	c.Text = phrase.Plural(len(c.Pods), "ready endpoint")
	switch {
	case len(c.Pods) == 0 && s.Spec.Role != "":
		c.Health, c.Text = healthPending, "no ready "+string(s.Spec.Role)
	case len(c.Pods) == 0:
		c.Health, c.Text = healthPending, "no ready endpoints"
	case s.Spec.Role == object.ServiceRolePrimary:
		c.Text = "primary " + strings.TrimPrefix(c.Pods[0], s.Namespace+"/")
	case s.Spec.Role == object.ServiceRoleReplica:
		c.Text = phrase.Plural(len(c.Pods), "ready replica")
	}
	x.cards["service/"+s.Namespace+"/"+s.Name] = c
}

type masterCard struct {
	Name   string `json:"name"`
	Text   string `json:"text"`
	Health string `json:"health"`
	Lead   bool   `json:"leader,omitempty"`
}

func (x *cardSet) masters() {
	for _, m := range x.Status.Masters {
		c := masterCard{Name: m.Name, Text: "follower", Health: healthReady, Lead: m.Leader}
		switch {
		case m.Leader:
			c.Text = "leader"
		case m.Unknown:
			c.Text, c.Health = "unknown", healthPending
		case !m.Alive:
			c.Text, c.Health = "silent", healthFailing
			if !m.SilentSince.IsZero() {
				c.Text += " for " + phrase.Age(m.SilentSince, x.Now)
			}
		}
		if m.Problem != "" {
			c.Text, c.Health = c.Text+", "+display.OneLine(m.Problem), healthFailing
		}
		if m.ClockOff != "" {
			c.Text, c.Health = c.Text+", its clock is "+display.OneLine(m.ClockOff), healthFailing
		}
		x.cards["master/"+m.Name] = c
	}
}
