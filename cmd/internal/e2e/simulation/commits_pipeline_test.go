package simulation

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/stacks"
	"github.com/berthdev/berth/cmd/internal/stacks/desired"
	releases "github.com/berthdev/berth/cmd/internal/stacks/release"
)

const productionName = "production"

// gitCommit is one version of a repository.
type gitCommit struct {
	id    string
	texts map[string]files // by stack
	tree  *tree            // nil in a case that is written out
	fresh *state.Snapshot  // what it has made of an empty cluster
}

// pipeline deploys the commits of one repository to one environment.
type pipeline struct {
	actor
	clusters    *clusters
	environment string
	hasPlatform bool // its commits have the stack that gives the team its grant
	disturbs    bool // nodes and leaders fail during some releases

	commits   []*gitCommit
	head      *gitCommit
	drifted   bool               // something has been applied since the head
	released  map[int]*gitCommit // by the number of the release
	snapshots []*state.Snapshot  // after each release
}

func (c *clusters) newPipeline(w *world, d dice, environment string) *pipeline {
	return &pipeline{actor: actor{world: w, dice: d, waits: true}, clusters: c, environment: environment, released: map[int]*gitCommit{}}
}

// signIn lets the owner of the environment send all requests until the returned function is called.
func (p *pipeline) signIn() (signOut func()) {
	m, former := p.masters, p.masters.caller
	if m.caller = m.admin; p.environment == teamName {
		m.caller = m.team
	}
	return func() { m.caller = former }
}

// loadCommit returns the request of berth plan --all. The environment and the subdirectory may be empty.
func (m *masters) loadCommit(c *gitCommit, environment, subdirectory string) (*plan.Request, error) {
	inGit := func(s object.Source, dir string) object.Source {
		s.Directory, s.Path, s.Repository, s.Commit = path.Join("/checkout/stacks", dir), path.Join("stacks", dir), "first", c.id
		return s
	}
	var all []stacks.Stack
	options, absent := m.options(), stacks.Absent{}
	if environment != "" && subdirectory == "" {
		absent.Gone = func(stack string) bool { return environmentOf(m.Snapshot(), stack) == environment }
	}
	for _, name := range slices.Sorted(maps.Keys(c.texts)) {
		dir, err := m.write(name, c.texts[name])
		if err != nil {
			return nil, err
		}
		if s := (stacks.Stack{Dir: dir, Name: name, Options: options}); strings.Contains(c.texts[name]["main.hcl"], "enabled") && s.Identify() == nil && s.Identity.Disabled {
			absent.Disabled = append(absent.Disabled, name)
		} else {
			all = append(all, s)
		}
	}
	configs, found := stacks.LoadWithout(all, absent)
	if found.HasErrors() {
		return nil, &object.Error{Code: object.CodeInvalid, Message: "the configurations have mistakes", Diagnostics: found}
	}
	r := &plan.Request{}
	if environment != "" {
		r.Environment = &plan.Environment{Name: environment, Source: inGit(object.Source{}, subdirectory), OnFailure: "revert"}
	}
	for _, cfg := range configs {
		d := desired.Of(cfg)
		d.Source, d.OnFailure = inGit(d.Source, d.Stack), "revert"
		r.Stacks = append(r.Stacks, d)
	}
	return r, nil
}

// planRequest returns a plan or its refusal. It returns neither if the plan is empty.
func (p *pipeline) planRequest(title string, request func() (*plan.Request, error)) (*proposal, error) {
	defer p.signIn()()
	refused := p.counts["plan refused"]
	if x := p.plan(title, request); p.counts["plan refused"] == refused {
		return x, nil
	}
	return p.propose(title, request)
}

func (p *pipeline) planCommit(c *gitCommit, environment, subdirectory string) (*proposal, error) {
	names := slices.Sorted(maps.Keys(c.texts))
	for _, stack := range names {
		p.showFiles(stack, c.texts[stack])
	}
	title := fmt.Sprintf("berth apply --all stacks/%s --environment=%s, at %s with %v", subdirectory, environment, c.id, names)
	return p.planRequest(title, func() (*plan.Request, error) { return p.masters.loadCommit(c, environment, subdirectory) })
}

// carryOut applies a plan, which may be nil, and waits for its end. It returns an error unless it has succeeded.
func (p *pipeline) carryOut(x *proposal, meanwhile ...func(actor)) error {
	if x == nil {
		return nil
	}
	defer p.signIn()()
	a, before, data := p.actor, p.state(), p.mountedData()
	if a.waits, p.drifted = len(meanwhile) == 0, true; !a.commit(x) {
		return errors.New("the apply is refused: " + p.steps[len(p.steps)-1])
	}
	for _, f := range meanwhile {
		a.hurry()
		f(a)
	}
	p.rest()
	p.require("a release changes no other environment", otherEnvironmentsRemain(before, p.state(), p.environment))
	p.require("pods keep their data", p.dataIsFollowed(before, data))
	if rev := firstUnhealthy(p.state(), x.revisions); rev != nil {
		return fmt.Errorf("%s is: %s", rev.Ref(), describe(rev))
	}
	return nil
}

func loseNodeBriefly(a actor) {
	a.counts["node lost in a release"]++
	if a.loseNode(); a.release != nil {
		a.release.disturbed = true
	}
	a.pass(oneOf(a.dice, 20*time.Second, 3*time.Minute))
	a.returnNode()
}

func electLeader(a actor) {
	a.counts["leader changed in a release"]++
	a.changeLeader()
}

// deploy applies a commit, which has to succeed with at most the blocks that the plan asks for.
func (p *pipeline) deploy(c *gitCommit) {
	before, refactors := p.state(), p.head != nil && !p.drifted && differOnlyInStacks(p.head.fresh, c.fresh)
	x := p.planWithAdvice(c)
	var err error
	switch n := p.IntN(12); {
	case p.disturbs && n == 0:
		if refactors = false; p.carryOut(x, loseNodeBriefly) != nil {
			x = p.planWithAdvice(c)
			err = p.carryOut(x)
		}
	case p.disturbs && n == 1:
		err = p.carryOut(x, electLeader)
	default:
		err = p.carryOut(x)
	}
	p.require("a commit that works on an empty cluster can be deployed", err)
	if refactors && x != nil {
		p.counts["refactoring without a restart"]++
		p.require("a refactoring of stacks restarts no pod", samePods(before, p.state()))
	}
	p.require("only a removed block destroys data", volumesRemain(before, p.state(), c))
	p.arriveAt(c, x, "a commit gives what it gives on an empty cluster")
}

// arriveAt requires that the environment is as a commit declares it, and notes the release, which may be nil.
func (p *pipeline) arriveAt(c *gitCommit, x *proposal, invariant string) {
	p.counts["compared with an empty cluster"]++
	p.require(invariant, sameEnvironment(c.fresh, p.state(), p.environment))
	if p.head, p.drifted = c, false; x != nil {
		p.counts["release of the "+p.environment]++
		p.released[x.plan.Release.Number], p.snapshots = c, append(p.snapshots, p.state())
	}
}

// crash applies a commit that fails. The masters have to return to the head by themselves.
func (p *pipeline) crash(c *gitCommit) {
	const invariant = "a failed release leaves the former commit"
	x := p.planWithAdvice(c)
	if err := p.carryOut(x); err == nil || len(x.revisions) == 0 {
		p.require(invariant, cmp.Or(err, errors.New("it has succeeded")))
	}
	p.counts["release reverted"]++
	p.arriveAt(p.head, nil, invariant)
}

// rollBack does what berth rollback --all does. If a guard refuses that, it deploys the commit of the release.
func (p *pipeline) rollBack(number int) bool {
	const invariant = "a rollback gives what its target's commit gives on an empty cluster"
	defer p.signIn()()
	h := releases.Of(p.environment, listed[*object.Stack](p.masters, "/v1/stacks"), listed[*object.Revision](p.masters, "/v1/revisions"))
	var back *plan.Rollback
	target, err := h.Target(number)
	if err == nil {
		back, err = h.Rollback(target)
	}
	if p.require(invariant, err); err != nil {
		return false
	}
	before, c := p.state(), p.released[number]
	x, err := p.planRequest(fmt.Sprintf("berth rollback --all --environment %s %d, to %s", p.environment, number, c.id), fixed(plan.Request{Rollback: back}))
	if err != nil {
		if !object.IsCode(err, object.CodeGuard) {
			p.require("a rollback is refused only to protect data", errors.New(reasonOf(err)))
		}
		p.deploy(c)
		return false
	}
	p.require(invariant, p.carryOut(x))
	p.require("only a removed block destroys data", volumesRemain(before, p.state(), &gitCommit{}))
	if differOnlyInStacks(p.head.fresh, c.fresh) {
		p.require("a refactoring of stacks restarts no pod", samePods(before, p.state()))
	}
	p.arriveAt(c, x, invariant)
	return true
}

// listed returns the objects that a route lists for the caller.
func listed[T object.Object](m *masters, route string) []T {
	var page struct{ Items []T }
	answer, err := m.call(http.MethodGet, route, "application/json", nil)
	if err == nil {
		err = json.Unmarshal(answer.Body.Bytes(), &page)
	}
	m.defect(err)
	return page.Items
}
