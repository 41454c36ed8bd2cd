package simulation

import (
	"errors"
	"fmt"
	"maps"
	"runtime/debug"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// gitStep is something that happens to a repository and its environment. It reports whether it was possible.
type gitStep struct {
	name   string
	weight int
	do     func(*pipeline) bool
}

var gitSteps = []gitStep{
	{"new commit", 40, (*pipeline).pushCommit},
	{"earlier commit", 22, (*pipeline).revertCommits},
	{"rollback of a release", 12, (*pipeline).rollBackAny},
	{"crashing release", 12, (*pipeline).pushCrash},
	{"apply of a part", 9, (*pipeline).applyPart},
	{"restore of a snapshot", 4, (*pipeline).restoreEarlier},
}

const stepsPerHistory = 10

// TestCommits deploys random histories of commits to an environment, and returns to earlier commits. Each result is
// compared with what the same commit gives on an empty cluster.
//
//tier:long
func TestCommits(t *testing.T) {
	c, total := newClusters(t), counts{}
	for seed := range seeds.Each(t, 20) {
		w := c.runHistory(seed, nil)
		if w.failure != nil && *shrinks {
			t.Fatal(c.shrinkHistory(seed, w).report())
		} else if w.failure != nil {
			t.Errorf("Seed %d fails: %s: %s", seed, w.failure.invariant, w.failure.detail)
		}
		for name, n := range w.counts {
			total[name] += n
		}
	}
	names := []string{
		"compared with an empty cluster", "refactoring without a restart", "data followed", "data taken along", "release reverted",
		"node lost in a release", "leader changed in a release", "release of the team", "request outside the grant",
		"moment with stacks side by side",
	}
	for _, x := range gitSteps {
		names = append(names, x.name)
	}
	for _, x := range stackEdits {
		names = append(names, x.name)
	}
	for _, name := range names {
		if t.Logf("%6d %s", total[name], name); total[name] == 0 && seeds.Standard() {
			t.Errorf("%q never happened", name)
		}
	}
	if valid, invalid := total["new commit"], total["invalid commit"]; 4*invalid > valid && seeds.Standard() {
		t.Errorf("%d commits were deployed, and %d failed on an empty cluster", valid, invalid)
	}
}

// runHistory runs the steps of a seed, except for some.
func (c *clusters) runHistory(seed uint64, without []int) (w *world) {
	d := newDice(seed, 0, 1)
	w = c.newWorld(c.live, d)
	w.drawParallelism(seed)
	defer func() {
		if p := recover(); p != nil {
			w.require("nothing panics", fmt.Errorf("%v\n%s", p, debug.Stack()))
		}
	}()
	production, team := c.newPipeline(w, d, productionName), c.newPipeline(w, d, teamName)
	production.disturbs, production.hasPlatform = true, d.percent(30)
	if !production.begin(object.DefaultNamespace, "a", "b") {
		return w
	}
	team.id = firstTeamID
	hasTeam := production.hasPlatform && team.begin(teamName, "team-a", "team-b")
	for i := 1; i <= stepsPerHistory && w.failure == nil; i++ {
		if slices.Contains(without, i) {
			continue
		}
		d := newDice(seed, i, 1)
		p, x := production, weighted(d, gitSteps, func(x gitStep) int { return x.weight })
		if production.id, team.id = 10+10*i, firstTeamID+10+10*i; hasTeam && d.percent(50) {
			p = team
		}
		if len(p.commits) == 1 {
			x = gitSteps[0]
		}
		if p.dice = d; x.do(p) {
			w.counts[x.name]++
		}
	}
	if hasTeam && w.failure == nil {
		team.exceedGrant(oneOf(d, platformStack, oneOf(d, production.head.tree.configs...).stack))
	}
	return w
}

// shrinkHistory returns the run of a seed without the steps that its failure does not need.
func (c *clusters) shrinkHistory(seed uint64, failed *world) *world {
	var without []int
	for i := stepsPerHistory; i > 0; i-- {
		if w := c.runHistory(seed, append(without, i)); w.failure != nil && w.failure.invariant == failed.failure.invariant {
			without, failed = append(without, i), w
		}
	}
	return failed
}

// begin deploys the first commit.
func (p *pipeline) begin(namespace string, stacks ...string) bool {
	for range 5 {
		a := &author{dice: p.dice, tree: &tree{project: &project{}, namespace: namespace}, last: p.id}
		for _, name := range stacks {
			c := &config{stack: name, namespace: namespace}
			a.configs = append(a.configs, c)
			a.fill(c)
		}
		if p.push(a.tree) {
			return true
		}
	}
	p.require("commits are generated", errors.New("five first commits have failed on an empty cluster"))
	return false
}

// edit returns the head with some edits, and the name of its edit of stacks, if it has one.
func (p *pipeline) edit() (t *tree, name string) {
	a := &author{dice: p.dice, tree: p.head.tree.clone(), last: p.id}
	if x := oneOf(p.dice, stackEdits...); p.percent(75) && x.do(a, oneOf(p.dice, a.configs...)) {
		name = x.name
	}
	if name == "" || p.percent(40) {
		for range 2 + p.IntN(3) {
			a.editObjects(oneOf(p.dice, a.configs...))
		}
	}
	return a.tree, name
}

func (p *pipeline) commitOf(t *tree) *gitCommit {
	t.tidy()
	c := &gitCommit{id: fmt.Sprint("commit", p.id), tree: t, texts: t.render(p.state())}
	if p.hasPlatform {
		c.texts[platformStack] = platformFiles(p.id / 40)
	}
	return c
}

// push deploys a new commit, unless it fails on an empty cluster.
func (p *pipeline) push(t *tree) bool {
	c := p.commitOf(t)
	if err := p.tryOnEmptyCluster(c); err != nil {
		p.counts["invalid commit"]++
		p.logf("%s is not merged: %v", c.id, err)
		return false
	}
	p.commits = append(p.commits, c)
	p.deploy(c)
	return true
}

func (p *pipeline) pushCommit() bool {
	t, name := p.edit()
	if !p.push(t) {
		return false
	}
	p.counts[name]++
	return true
}

func (p *pipeline) earlierCommit() *gitCommit {
	return oneOf(p.dice, slices.DeleteFunc(slices.Clone(p.commits), func(c *gitCommit) bool { return c == p.head })...)
}

func (p *pipeline) revertCommits() bool {
	p.deploy(p.earlierCommit())
	return true
}

// pushCrash deploys a new or an earlier commit with a workload that crashes.
func (p *pipeline) pushCrash() bool {
	t, _ := p.edit()
	if p.percent(40) {
		t = p.earlierCommit().tree.clone()
	} else if p.tryOnEmptyCluster(p.commitOf(t)) != nil {
		return false
	}
	b := p.pick(t.blocks(), func(b *block) bool { // no plan could show the gap of a route that returns to crashing pods
		served := slices.ContainsFunc(p.head.tree.blocks(), func(x *block) bool { return slices.Contains(x.uses, use{b.id, asSelected}) })
		return b.kind.Rolls() && b.replicas > 0 && b.class == "" && !served
	})
	if b == nil || p.percent(40) { // in a last stack, so that all other changes have been made
		a := &author{dice: p.dice, tree: t, last: p.id + 200}
		b = a.addBlock(a.newStack("z"), object.KindDeployment)
	}
	b.broken = true
	p.crash(p.commitOf(t))
	return true
}

func (p *pipeline) rollBackAny() bool {
	numbers := slices.Sorted(maps.Keys(p.released))
	return len(numbers) > 1 && p.rollBack(oneOf(p.dice, numbers[:len(numbers)-1]...))
}

// applyPart applies an earlier commit in one of the ways that must destroy no stack, and then deploys a whole one.
func (p *pipeline) applyPart() bool {
	c, before := p.earlierCommit(), p.state()
	stack := oneOf(p.dice, c.tree.configs...).stack
	part := &gitCommit{id: c.id, texts: map[string]files{stack: c.texts[stack]}}
	var x *proposal
	switch p.IntN(3) {
	case 0:
		x, _ = p.planCommit(part, p.environment, stack)
	case 1:
		part = c
		x, _ = p.planCommit(c, "", "")
	default:
		x, _ = p.planRequest("berth -C "+stack+" apply, at "+c.id, func() (*plan.Request, error) {
			r, err := p.masters.loadCommit(part, "", stack)
			if err != nil {
				return nil, err
			}
			return &plan.Request{Desired: &r.Stacks[0]}, nil
		})
	}
	if x == nil || createsTwin(before, x.plan) || deletesWhatItReads(part, x.plan) {
		return false
	}
	p.carryOut(x)
	p.require("only a plan of the whole environment destroys a stack", otherStacksRemain(before, p.state(), part))
	if slices.ContainsFunc(x.plan.Stacks(), func(s string) bool { return environmentOf(p.state(), s) == "" }) {
		p.deploy(c) // it has created a stack outside the environment, which joins it now
		clear(p.released)
	}
	p.deploy(oneOf(p.dice, p.commits...))
	return true
}

// createsTwin reports whether a plan creates a set for a block that has a set with data under another name. The
// markers could not distinguish the two.
func createsTwin(v *state.Snapshot, p *object.Plan) bool {
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		if slices.ContainsFunc(p.Changes, func(c object.PlannedChange) bool {
			return c.Before.IsZero() && c.Ref.Kind == x.Spec.Of.Kind && c.Ref != x.Spec.Of && maps.Equal(appsIn(c.Ref.Name), appsIn(x.Spec.Of.Name))
		}) {
			return true
		}
	}
	return false
}

// deletesWhatItReads reports whether a stack has a data block for an object that it has taken over in a later commit.
// Its plan deletes the object, and so it cannot be planned a second time.
func deletesWhatItReads(c *gitCommit, p *object.Plan) bool {
	return slices.ContainsFunc(p.Changes, func(x object.PlannedChange) bool {
		return x.After.IsZero() && strings.Contains(fmt.Sprint(c.texts), fmt.Sprintf("data %q %q", x.Ref.Kind, x.Ref.Name))
	})
}

// restoreEarlier restores all stacks from a snapshot that was taken after a release, and then deploys a commit.
func (p *pipeline) restoreEarlier() bool {
	if p.environment == teamName {
		return false
	}
	var members []string
	for s := range state.All[*object.Stack](p.state(), object.KindStack) {
		if s.Spec.Environment == p.environment {
			members = append(members, s.Name)
		}
	}
	p.backup = oneOf(p.dice, p.snapshots...)
	x := p.planRestore(members)
	if x == nil {
		return false
	}
	p.carryOut(x)
	p.deploy(oneOf(p.dice, p.commits...))
	return true
}
