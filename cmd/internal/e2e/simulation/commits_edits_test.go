package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// tree is the model of the files of a repository.
type tree struct {
	*project
	namespace string
	disabled  []*config
}

func (t *tree) clone() *tree {
	return &tree{project: t.project.clone(), namespace: t.namespace, disabled: slices.Clone(t.disabled)}
}

// author writes one commit.
type author struct {
	dice
	*tree
	last int // the ID of its last edit
}

// stackEdit changes which stacks there are, or which of them declares a block. It reports whether it was possible.
type stackEdit struct {
	name string
	do   func(*author, *config) bool
}

var stackEdits = []stackEdit{
	{"add a stack", (*author).addStack},
	{"remove a stack", (*author).removeStack},
	{"disable a stack", (*author).disableStack},
	{"rename a stack", (*author).renameStack},
	{"split a stack", (*author).splitStack},
	{"merge two stacks", (*author).mergeStack},
	{"move and rename", (*author).moveAndRename},
	{"pass a route", (*author).passRoute},
}

// Commits leave out what makes the result of an apply depend on the past by design: released objects, lifecycle
// blocks, nodes and the network. They also leave out what makes pods compete for room, so that every release has
// to succeed. TestSimulation generates all of these.
var (
	editsOutsideCommits = []string{"release", "import", "break"}
	kindsOutsideCommits = kinds(object.KindNode, object.KindNetwork, object.KindBackup, object.KindNotification)
	featuresOfCommits   = []string{
		"module", "tier", "labels", "strategy", "member strategy", "node strategy", "history", "start", "tries", "budget", "annotations",
		"restart", "containers", "probe", "arguments", "reload", "binary", "retain", "service type", "aliases", "rules",
	}
)

func (a *author) editor(c *config) editor {
	a.last++
	return editor{a.dice, a.project, c, a.last}
}

// editObjects makes an edit of TestSimulation.
func (a *author) editObjects(c *config) {
	weighted(a.dice, edits, func(x edit) int {
		if slices.Contains(editsOutsideCommits, x.name) {
			return 0
		}
		return min(x.weight, 10)
	}).do(a.editor(c))
}

// newStack adds a stack that sorts right after another name, so that it may read the same stacks.
func (a *author) newStack(after string) *config {
	a.last++
	c := &config{stack: fmt.Sprint(after, "-", a.last), namespace: a.namespace}
	a.configs = append(a.configs, c)
	return c
}

// addBlock adds a block of a kind that the edits create too rarely.
func (a *author) addBlock(c *config, kind object.Kind, uses ...use) *block {
	a.last++
	b := &block{
		id: a.last, kind: kind, label: fmt.Sprint(strings.ReplaceAll(string(kind), "_", ""), a.last), namespace: object.DefaultNamespace,
		version: 1, replicas: 1, uses: uses, features: map[string]string{},
	}
	c.blocks = append(c.blocks, b)
	return b
}

// fill gives a new stack its first blocks.
func (a *author) fill(c *config) {
	switch a.IntN(4) {
	case 0:
		a.addBlock(c, object.KindStatefulSet).size = 10
	case 1:
		service := a.addBlock(c, object.KindService, use{a.addBlock(c, object.KindDeployment).id, asSelected})
		a.editor(c).toggleFeature(service)
		a.addBlock(c, object.KindIngress, use{service.id, asBackend})
	case 2:
		volume := a.addBlock(c, object.KindVolume)
		volume.size = 10
		a.addBlock(c, object.KindDeployment, use{volume.id, asWritten})
	default:
		a.editor(c).create()
	}
	e := a.editor(c)
	e.create()
	e.connect()
	e.readOutput()
}

func (a *author) addStack(c *config) bool {
	a.fill(a.newStack(c.stack))
	return true
}

func (a *author) removeStack(c *config) bool {
	if len(a.configs) == 1 {
		return false
	}
	a.configs = slices.DeleteFunc(a.configs, func(x *config) bool { return x == c })
	return true
}

// disableStack also enables the stacks that were disabled before.
func (a *author) disableStack(c *config) bool {
	for _, x := range a.disabled {
		a.configs = append(a.configs, x.clone())
	}
	if !a.removeStack(c) {
		return false
	}
	a.disabled = []*config{c}
	return true
}

func (a *author) renameStack(c *config) bool {
	to := a.newStack(c.stack)
	to.input = c.input
	return a.merge(c, to)
}

func (a *author) mergeStack(c *config) bool {
	to := oneOf(a.dice, a.configs...)
	return to != c && a.merge(c, to)
}

func (a *author) merge(from, to *config) bool {
	to.blocks, to.output = append(to.blocks, from.blocks...), max(to.output, from.output)
	for _, reader := range a.configs {
		if reader.input == from.stack {
			reader.input = to.stack
		}
	}
	return a.removeStack(from)
}

func (a *author) splitStack(c *config) bool {
	to := a.newStack(c.stack)
	for _, b := range slices.Clone(c.blocks) {
		if a.percent(50) {
			c.drop(b)
			to.blocks = append(to.blocks, b)
		}
	}
	return len(to.blocks) > 0
}

func (a *author) moveAndRename(c *config) bool { return a.handOver(c, a.editor(c).rename()) }

// passRoute replaces an ingress or a service with another object in another stack, which has the same paths and ports.
func (a *author) passRoute(*config) bool {
	for _, c := range a.configs {
		e := a.editor(c)
		if b := e.own(func(b *block) bool { return b.is(object.KindIngress, object.KindService) }); b != nil {
			b.label, b.name, b.formers = fmt.Sprintf("%s%d-p%d", b.kind, b.id, e.id), "", nil
			return a.handOver(c, b)
		}
	}
	return false
}

func (a *author) handOver(from *config, b *block) bool {
	if b == nil {
		return false
	}
	to := oneOf(a.dice, a.configs...)
	if to == from {
		to = a.newStack(from.stack)
	}
	from.drop(b)
	to.blocks = append(to.blocks, b)
	return true
}

// tidy removes references to missing stacks, what commits leave out, and what the grant of the team does not allow.
func (t *tree) tidy() {
	for _, c := range t.configs {
		if !slices.ContainsFunc(t.configs, func(x *config) bool { return x.stack == c.input && x.stack < c.stack && x.output != 0 }) {
			c.input = ""
		}
		c.blocks = slices.DeleteFunc(c.blocks, func(b *block) bool {
			return b.is(kindsOutsideCommits...) || t.namespace == teamName && (b.namespace == "" || b.is(object.KindResource))
		})
		for _, b := range c.blocks {
			maps.DeleteFunc(b.features, func(name, _ string) bool { return !slices.Contains(featuresOfCommits, name) })
			b.own = ownVolume{suffix: b.own.suffix} // the import blocks come from the advice of the plan
			if t.limitUses(c, b); t.namespace == teamName {
				limitToTeam(b)
			}
		}
	}
}

// limitUses leaves a pod one persistent volume, because two may be on different nodes by now. It also removes a route
// that could only name its service, and so might not wait for it. Network policies select no pods.
func (t *tree) limitUses(c *config, b *block) {
	volumes := min(b.size, 1)
	b.uses = slices.DeleteFunc(b.uses, func(u use) bool {
		if slices.Contains([]useForm{asWritten, asReadOnly, asWrittenAndRead}, u.form) {
			volumes++
			return volumes > 1
		}
		return b.is(object.KindNetworkPolicy) || u.form == asBackend && slices.ContainsFunc(t.configs, func(x *config) bool {
			return slices.ContainsFunc(x.blocks, func(to *block) bool {
				return to.id == u.target && (x.stack > c.stack || x == c && to.inModule != b.inModule)
			})
		})
	})
	if volumes > 0 && (strings.Contains(b.features["strategy"], "blue_green") || strings.Contains(b.features["strategy"], "zone")) {
		delete(b.features, "strategy") // these strategies need pods that are not tied to a node
	}
}

// render returns the files of all stacks. The cluster decides only which removed blocks are still needed.
func (t *tree) render(cluster *state.Snapshot) map[string]files {
	texts := map[string]files{}
	for _, c := range t.configs {
		texts[c.stack] = t.renderTogether(c, cluster)
	}
	for _, c := range t.disabled {
		x := t.renderTogether(c, cluster)
		x["main.hcl"] = strings.Replace(x["main.hcl"], "berth {\n", "berth {\nenabled = false\n", 1)
		texts[c.stack] = x
	}
	return texts
}
