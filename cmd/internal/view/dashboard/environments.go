package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/stacks/release"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// environmentCard is the heading of an environment's stacks. The one without a name has the other stacks.
type environmentCard struct {
	Name    string `json:"name"`
	Title   string `json:"title"`
	Health  string `json:"health"`
	State   string `json:"state"`
	Release string `json:"release,omitempty"` // the newest that became healthy
	Later   string `json:"later,omitempty"`   // what has happened since
}

type stackCard struct {
	Name        string     `json:"name"`
	Environment string     `json:"environment"`
	Health      string     `json:"health"`
	State       string     `json:"state"`
	Revision    string     `json:"revision"`
	Rows        []stackRow `json:"rows,omitempty"`
	Rest        string     `json:"rest,omitempty"` // what has no row
}

// healthIdle is the health of something that has no fault, and serves nothing.
const healthIdle = "idle"

// worstFirst is the order in which the healths of its parts decide that of a stack or an environment.
var worstFirst = []string{healthFailing, healthPending, healthStarting, healthReady, healthIdle}

var healthWords = map[string]string{healthFailing: "failing", healthPending: "degraded", healthStarting: "rolling out", healthReady: "healthy", healthIdle: "idle"}

func worse(a, b string) string {
	return worstFirst[min(slices.Index(worstFirst, a), slices.Index(worstFirst, b))]
}

func stackRef(name string) object.Ref { return object.Ref{Kind: object.KindStack, Name: name} }

func (x *cardSet) environmentOf(stack string) string {
	if s, ok := x.ByRef[stackRef(stack)].(*object.Stack); ok {
		return s.Spec.Environment
	}
	return ""
}

// environments returns the cards of all stacks that exist, and of their environments. It needs the cards of problems.
// A selection hides rows and stacks, but does not change any health.
func (x *cardSet) environments(selected Selection) (cards map[string]any) {
	rows, stacks := x.stackRows(), map[string][]*object.Stack{}
	for _, o := range x.Objects {
		if s, ok := o.(*object.Stack); ok {
			stacks[s.Spec.Environment] = append(stacks[s.Spec.Environment], s)
		}
	}
	for name := range rows {
		if x.ByRef[stackRef(name)] == nil { // the user may read only some of its objects
			stacks[""] = append(stacks[""], &object.Stack{Meta: object.Meta{Name: name}, Spec: object.StackSpec{Revision: 1}})
		}
	}
	cards, within := map[string]any{}, x.matcher(selected)
	for name, list := range stacks {
		var revisions []*object.Revision
		for _, s := range list {
			revisions = append(revisions, x.History(s.Name)...)
		}
		h, health, shown := release.Of(name, list, revisions), healthIdle, false
		for _, s := range h.Members() {
			c := x.stack(s, rows[s.Name])
			health = worse(health, c.Health)
			c.Rows = slices.DeleteFunc(c.Rows, func(r stackRow) bool { return !within(r.ref, s.Name) })
			if len(c.Rows) > 0 || within(stackRef(s.Name), s.Name) {
				cards["stack/"+s.Name], shown = c.shortened(), true
			}
		}
		if shown {
			cards["environment/"+name] = x.environment(h, health)
		}
	}
	return cards
}

func (x *cardSet) environment(h *release.History, health string) environmentCard {
	c := environmentCard{Name: h.Environment, Title: cmp.Or(h.Environment, "Stacks without an environment"), Health: health, State: healthWords[health]}
	if h.Environment == "" {
		return c
	}
	current := h.Current()
	if current != nil {
		c.Release = display.OneLine(fmt.Sprintf("release %d%s, by %s, %s ago", current.Number, commitText(current.Commit()), current.Author, x.Ago(current.Time)))
	}
	i := slices.IndexFunc(h.Entries, func(e release.Entry) bool { return e.Cause != object.CauseRevert })
	if i >= 0 && (current == nil || h.Entries[i].Index != current.Index) {
		e := &h.Entries[i]
		what := fmt.Sprintf("release %d", e.Number)
		if e.Number == 0 {
			what = "a separate change of " + e.Revisions[0].Spec.Stack
		}
		c.Later = what + " " + cmp.Or(survey.Setbacks[e.Phase], "is "+string(e.Phase))
	}
	return c
}

// commitText returns ", commit 1a2b3c", or "" if the commit is unknown.
func commitText(commit string) string {
	switch hash, dirty := strings.CutSuffix(commit, "-dirty"); {
	case hash == "":
		return ""
	case dirty:
		return ", commit " + phrase.Cut(hash, 12) + " with uncommitted changes"
	}
	return ", commit " + phrase.Cut(commit, 12)
}

func (x *cardSet) stack(s *object.Stack, rows []stackRow) stackCard {
	c := stackCard{Name: s.Name, Environment: s.Spec.Environment, Health: healthIdle, Rows: rows}
	history := x.History(s.Name)
	if i := slices.IndexFunc(history, func(r *object.Revision) bool { return r.Status.Phase != object.RevisionReverted }); i >= 0 {
		r := history[i]
		c.Revision = display.OneLine(fmt.Sprintf("revision %d%s", r.Spec.Number, commitText(r.Spec.Source.Commit)))
		if monitor.RevisionStopped(r) && r.Status.Reason != object.ReasonInconclusive {
			c.Health = healthFailing
		} else if !r.Status.Phase.Final() {
			c.Health = healthStarting
		}
	} else if x.ByRef[stackRef(s.Name)] == nil {
		c.Revision = "you may not read its revisions or its environment"
	}
	for i := range rows {
		c.Health = worse(c.Health, rows[i].Health)
	}
	c.State = healthWords[c.Health]
	return c
}

// shortened orders the rows, and keeps those with the worst health if there are too many.
func (c stackCard) shortened() stackCard {
	byName := func(a, b stackRow) int { return a.ref.Compare(b.ref) }
	if left := len(c.Rows) - mostRows; left > 0 {
		slices.SortFunc(c.Rows, func(a, b stackRow) int {
			return cmp.Or(slices.Index(worstFirst, a.Health)-slices.Index(worstFirst, b.Health), byName(a, b))
		})
		c.Rows, c.Rest = c.Rows[:mostRows], fmt.Sprintf("… and %d more. Use the filter to find them.", left)
	}
	slices.SortFunc(c.Rows, byName)
	return c
}
