// Package timeline makes the web UI's page for one workload or ingress: its problems, charts, releases and events. Like
// package dashboard, it makes all texts and reads nothing from the cluster.
package timeline

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// mostLinks and mostEvents limit the lists of a page.
const mostLinks, mostEvents = 60, 100

// Query is what a browser asks for.
type Query struct {
	Of    object.Ref
	Span  time.Duration // how far the charts go back
	Width int           // of a chart, in pixels
}

// Page is the page of a workload or an ingress.
type Page struct {
	Title    string         `json:"title"`
	Text     string         `json:"text"`
	Notes    []string       `json:"notes,omitempty"` // what could not be read
	Problems []keyedProblem `json:"problems,omitempty"`
	Links    []link         `json:"links,omitempty"`

	Charts     []chart `json:"charts,omitempty"`
	Steps      []step  `json:"steps,omitempty"`    // of all charts
	Releases   []mark  `json:"releases,omitempty"` // the newest first
	LastErrors *step   `json:"last_errors,omitempty"`

	Paths *pathLists `json:"paths,omitempty"`

	Logs   []logSource `json:"logs"` // the first one is the default
	Events []event     `json:"events,omitempty"`
}

type keyedProblem struct {
	ID string `json:"id"`
	problem.Problem
}

// link leads to a related object.
type link struct {
	Ref  string `json:"ref"`
	Text string `json:"text"`
}

type logSource struct {
	Ref       string `json:"ref"`
	Container string `json:"container,omitempty"`
	Text      string `json:"text"`
}

// Subject is a workload or an ingress within its cluster.
type Subject struct {
	Query
	// Workloads has the workload itself, or those to which the ingress leads.
	Workloads []object.Ref

	cluster *problem.Cluster
	survey  *survey.Survey
}

// HasPage reports whether the objects of a kind have a page.
func HasPage(k object.Kind) bool {
	return k == object.KindIngress || k == object.KindPod || k.HasPods()
}

// NewSubject looks up the object of a query. It need not exist, because its logs and events outlive it.
func NewSubject(q Query, c *problem.Cluster) *Subject {
	s := &Subject{Query: q, cluster: c, survey: survey.New(c.Objects, c.Now)}
	if in, ok := s.survey.ByRef[q.Of].(*object.Ingress); ok {
		s.Workloads = s.survey.Backends(in)
	} else if q.Of.Kind != object.KindIngress {
		s.Workloads = []object.Ref{q.Of}
	}
	return s
}

func (s *Subject) includes(r object.Ref) bool { return r == s.Of || slices.Contains(s.Workloads, r) }

// Records is what the masters have recorded about a subject.
type Records struct {
	Samples  map[object.Ref][]object.Sample // of the subject and its workloads
	Events   []*object.Event                // of its namespace
	Paths    object.PathStatistics          // of an ingress
	Failures []error
}

// Page returns the page.
func (s *Subject) Page(r Records) (Page, error) {
	p := Page{Title: survey.Called(s.Of), Text: s.summary(), Problems: s.problems(), Links: s.links(), Logs: s.logSources(), Events: s.events(r.Events)}
	p.Paths = s.paths(r.Paths)
	for _, err := range r.Failures {
		p.Notes = append(p.Notes, display.OneLine(err.Error()))
	}
	if _, ok := r.Samples[s.Of]; !ok {
		return p, nil
	}
	series := s.series(r.Samples)
	p.Steps, p.LastErrors, p.Releases = s.steps(series), s.lastErrors(r.Samples[s.Of]), s.releases(series)
	for _, m := range metrics {
		c, err := m.chart(series, p.Releases, s.Width)
		if err != nil {
			return p, err
		}
		p.Charts = append(p.Charts, c)
	}
	return p, nil
}

func (s *Subject) summary() string {
	switch o := s.survey.ByRef[s.Of].(type) {
	case *object.Ingress:
		return "It serves " + display.OneLine(cmp.Or(o.Spec.Host, "all hosts")) + ". CPU and memory are those of its workloads."
	case *object.Job:
		return display.OneLine(phrase.Capital(o.Health().How))
	case object.Workload:
		want, have := o.Pods()
		return fmt.Sprintf("%d of %s ready. Requests are counted where they pass an ingress.", have.Ready, phrase.Plural(want, "pod"))
	}
	return "It does not exist, or you may not read it."
}

func (s *Subject) problems() (out []keyedProblem) {
	for _, t := range problem.FindIn(s.cluster, s.survey) {
		of, _ := object.ParseRef(t.Page) // most problems of machines have no page
		if s.includes(of) {
			t.Page = ""
		} else if !s.isBehind(s.survey.ByRef[of]) {
			continue
		}
		out = append(out, keyedProblem{t.Key, t})
	}
	return out
}

// isBehind reports whether o is an ingress that leads to the subject.
func (s *Subject) isBehind(o object.Object) bool {
	in, ok := o.(*object.Ingress)
	return ok && in.Namespace == s.Of.Namespace && slices.Contains(s.survey.Backends(in), s.Of)
}

// links returns the workloads of an ingress, or the ingresses and pods of a workload.
func (s *Subject) links() (out []link) {
	for _, w := range s.Workloads {
		if w != s.Of {
			out = append(out, link{w.String(), w.Address()})
		}
	}
	for _, o := range s.cluster.Objects {
		if s.isBehind(o) {
			out = append(out, link{o.Ref().String(), o.Ref().Address()})
		}
	}
	for _, p := range s.survey.Pods[s.Of] {
		out = append(out, link{p.Ref().String(), p.Name + ", " + view.PodStatus(p)})
	}
	slices.SortFunc(out, func(a, b link) int { return strings.Compare(a.Ref, b.Ref) })
	return out[:min(len(out), mostLinks)]
}

func (s *Subject) logSources() (out []logSource) {
	for _, w := range s.Workloads {
		out = append(out, logSource{Ref: w.String(), Text: w.Address()})
		containers := map[string]bool{}
		for _, p := range s.survey.Pods[w] {
			for i := range p.Status.Containers {
				containers[p.Status.Containers[i].Name] = true
			}
		}
		if len(containers) == 1 {
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(containers)) {
			out = append(out, logSource{w.String(), name, w.Address() + ", container " + name})
		}
	}
	if s.Of.Kind == object.KindIngress {
		out = append(out, logSource{Ref: s.Of.String(), Text: "Access log"})
	}
	return out
}
