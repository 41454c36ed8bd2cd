package dashboard

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// Dashboard is the data of the cluster's web page, at Now.
type Dashboard struct {
	Name    string // of the cluster
	Command string // start of commands for this cluster; default: berth
	Status  object.ClusterStatus
	Objects []object.Object // nodes, pods without their templates, owners, services, endpoints, revisions, uptime
	// Whole are complete revisions with the objects before and after, which a watch of rows omits.
	// Select adds those that are missing to Lacks.
	Whole map[object.Ref]*object.Revision
	Lacks []object.Ref
	// Images are those that workloads declare, which their rows omit, too.
	Images map[object.Ref][]string

	Usage Measured
	Heard time.Time // time of the last answer from a master
	Led   time.Time // time of the last answer with a leader; zero: none yet
	Now   time.Time
	// Fault is why the masters can no longer be read, such as an expired login; nil if they can.
	// FaultSince is the time of the first failure.
	Fault      error
	FaultSince time.Time
	// Waiting is true until the objects have been read.
	Waiting bool
	// Limited is true if the client may not read nodes: only the names of those with its pods are
	// known.
	Limited bool
}

// Measured is the last measured usage of the nodes.
type Measured struct {
	Nodes []object.NodeUsage
	Time  time.Time // of the last answer; zero: none yet
	Error error     // of the last request
}

// Section is a part of the details of an object, as text. It is still loading if it has no text.
type Section struct {
	Title string `json:"title,omitempty"`
	Text  string `json:"text"`
	Error bool   `json:"error,omitempty"`
}

// Cards returns everything on the page by name. Each card is small enough to send it again when it
// changes. All texts are made here; the page only places them.
func (s *Dashboard) Cards() map[string]any { return s.Select(Selection{}) }

// Select returns the cards in a selection, and how many problems there are outside of it.
func (s *Dashboard) Select(selected Selection) map[string]any {
	s.Lacks = nil
	x := &cardSet{Dashboard: s, Survey: survey.New(s.Objects, s.Now), cards: make(map[string]any, len(s.Objects)), requests: map[string]requests{}, podSpaces: map[string]bool{}}
	for _, o := range s.Objects {
		if p, ok := o.(*object.Pod); ok {
			x.addRequests(p)
			x.podSpaces[p.Namespace] = true
		}
	}
	x.addUsage()
	for _, o := range s.Objects {
		switch o := o.(type) {
		case *object.Node:
			x.node(o)
		case *object.Pod:
			x.pod(o)
		case *object.Service:
			x.service(o)
		case *object.Revision:
			x.revision(o)
		case object.Workload:
			if o.Ref().Kind.Rolls() {
				x.operation(o)
			}
		}
	}
	x.masters()
	x.problems()
	x.connection()
	x.choice()
	environments := x.environments(selected)
	elsewhere := x.removeUnselected(selected)
	maps.Copy(x.cards, environments)
	x.groupRollouts()
	x.groupProblems()
	x.head(selected, elsewhere)
	x.next(selected)
	return x.cards
}

// cardSet builds the cards of a selection, with data that several cards need.
type cardSet struct {
	*Dashboard
	*survey.Survey
	cards    map[string]any
	requests map[string]requests          // by node
	used     map[string]*object.NodeUsage // by node

	podSpaces map[string]bool // the namespaces that have pods
}

// The states of a pod or another object on the page, each with a colour and a symbol.
const (
	healthReady    = "ready"
	healthStarting = "starting"
	healthStopping = "stopping"
	healthFailing  = "failing"
	healthPending  = "pending"
)

type headCard struct {
	Cluster   string `json:"cluster"`
	Title     string `json:"title"`
	Text      string `json:"text"`
	Health    string `json:"health"`
	Elsewhere string `json:"elsewhere,omitempty"` // problems outside of the selection
	Old       string `json:"old,omitempty"`       // age of the data, if the masters do not answer
}

// head builds the headline for the selected cards: problems, pods, nodes and rollouts.
func (x *cardSet) head(selected Selection, elsewhere int) {
	h := headCard{Cluster: x.Name, Title: "All is well", Health: healthReady}
	failing, rolling, n, ready, nodes, up := 0, 0, 0, 0, 0, 0
	reverted, unhealthy := 0, 0
	for name, c := range x.cards {
		switch c := c.(type) {
		case rolloutCard:
			if c.underWay {
				rolling++
			}
		case stackCard:
			if slices.ContainsFunc(c.Rows, func(r stackRow) bool { return r.Health == healthFailing }) {
				unhealthy++
			}
		case problem.Problem:
			if c.Reverted {
				reverted++
			}
			if c.Health == healthFailing {
				failing++
			}
		case podCard:
			if p, ok := x.ByRef[object.Ref{Kind: object.KindPod, Namespace: c.Space, Name: c.Name}].(*object.Pod); ok && !p.Spec.Stop && !p.Terminal() {
				n++
				if p.Status.Ready {
					ready++
				}
			}
		case nodeCard:
			nodes++
			if o, ok := x.ByRef[object.Ref{Kind: object.KindNode, Name: strings.TrimPrefix(name, "node/")}].(*object.Node); ok && o.Status.Condition == object.NodeReady {
				up++
			}
		}
	}
	in := selected.words()
	switch {
	case failing > 0:
		h.Health, h.Title = healthFailing, phrase.Plural(failing, "thing")+" wrong"
	case unhealthy > 0:
		h.Health, h.Title = healthFailing, phrase.Verb(unhealthy, "stack", "is", "are")+" failing"
	case reverted > 0:
		h.Health, h.Title = healthStopping, phrase.Verb(reverted, "release", "has", "have")+" failed"
	case in != "":
		h.Title = "Nothing is wrong"
	}
	if in != "" {
		h.Title += " in " + in
	}
	if elsewhere > 0 {
		h.Elsewhere = phrase.Plural(elsewhere, "problem") + " elsewhere"
	}
	switch {
	case x.Waiting:
	case in != "":
		h.Text = fmt.Sprintf("%d of %s ready, on %s", ready, phrase.Plural(n, "pod"), phrase.Plural(nodes, "node"))
	default:
		h.Text = fmt.Sprintf("%d of %s ready, on %d of %s", ready, phrase.Plural(n, "pod"), up, phrase.Plural(nodes, "node"))
	}
	if rolling > 0 {
		h.Text += fmt.Sprintf(", %s under way", phrase.Plural(rolling, "rollout"))
	}
	if x.Status.Simulated && !x.Waiting {
		h.Text += ". This cluster is simulated: no container runs."
	}
	switch {
	case x.Fault != nil:
		h.Old = "as it was at " + x.FaultSince.Local().Format("15:04:05")
	case x.silent():
		h.Old = "as it was at " + x.Heard.Local().Format("15:04:05")
	}
	if x.Waiting && h.Old != "" {
		h.Old = "no master answers"
	}
	x.cards["head"] = h
}

type choiceCard struct {
	Namespaces []string `json:"namespaces"`
}

// choice adds the namespaces that can be selected.
func (x *cardSet) choice() {
	seen := map[string]bool{}
	c := choiceCard{Namespaces: []string{}}
	for _, o := range x.Objects {
		if n := o.Head().Namespace; n != "" && !seen[n] {
			seen[n] = true
			c.Namespaces = append(c.Namespaces, n)
		}
	}
	slices.Sort(c.Namespaces)
	x.cards["choice"] = c
}

type nextCard struct {
	Title string     `json:"title"`
	Steps []nextStep `json:"steps"`
}

type nextStep struct {
	Text    string `json:"text"`
	Command string `json:"command,omitempty"`
}

// next adds the next steps for an empty page.
func (x *cardSet) next(selected Selection) {
	if x.Waiting || x.Fault != nil {
		return
	}
	nodes, pods := 0, 0
	for _, o := range x.Objects {
		switch o.(type) {
		case *object.Node:
			nodes++
		case *object.Pod:
			pods++
		}
	}
	switch {
	case pods == 0 && x.Limited:
		x.cards["next"] = nextCard{Title: "No workloads are visible to you", Steps: []nextStep{
			{"To see your rights and grants:", "berth auth whoami"},
		}}
	case nodes == 0:
		x.cards["next"] = nextCard{Title: "No node has joined yet", Steps: []nextStep{
			{"Nodes run the pods. Create a token for one:", "berth token create --role node"},
			{"and use it on the machine for the node:", "berth node run --join MASTER:7400 --join-token TOKEN"},
		}}
	case pods == 0:
		x.cards["next"] = nextCard{Title: "No pod runs yet", Steps: []nextStep{
			{"Write a configuration, such as main.hcl, or start from one of Berth's examples. Then plan it:", "berth plan"},
			{"and apply it:", "berth apply"},
		}}
	case selected.words() != "" && !slices.ContainsFunc(x.Objects, func(o object.Object) bool { _, shown := x.cards[o.Ref().String()]; return shown }):
		x.cards["next"] = nextCard{Title: "Nothing here is in " + selected.words(), Steps: []nextStep{{Text: "A filter matches parts of the names of environments, stacks, namespaces, workloads, services, pods and nodes."}}}
	}
}

// hintOf returns the hint of an error.
func hintOf(err error) string {
	var e *object.Error
	if errors.As(err, &e) {
		return e.Hint
	}
	return ""
}
