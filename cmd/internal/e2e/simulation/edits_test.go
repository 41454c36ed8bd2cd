package simulation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// editor makes one edit in a configuration.
type editor struct {
	dice
	project *project
	config  *config
	id      int // for a new block
}

// edit is a kind of change that people make in a configuration. It returns the block that it has
// changed, or nil if it has found none.
type edit struct {
	name   string
	weight int
	do     func(editor) *block
}

var (
	createEdit    = edit{"create", 8, editor.create}
	connectEdit   = edit{"connect", 10, editor.connect}
	configureEdit = edit{"configure", 10, editor.configure}
	changeEdit    = edit{"change", 24, editor.change}

	edits = []edit{
		createEdit, connectEdit, configureEdit, changeEdit,
		{"break", 9, editor.breakRelease},
		{"scale", 5, editor.scale},
		{"rename", 9, editor.rename},
		{"move", 4, editor.move},
		{"relabel", 4, editor.relabel},
		{"remove", 5, editor.remove},
		{"release", 3, editor.release},
		{"import", 6, editor.adopt},
		{"resize", 3, editor.resize},
		{"relabel a volume", 4, editor.relabelVolume},
		{"add a migration", 3, editor.addMigration},
		{"read an output", 3, editor.readOutput},
		{"disconnect", 2, editor.disconnect},
	}
)

func (e editor) own(fits func(*block) bool) *block { return e.pick(e.config.blocks, fits) }

func (e editor) anywhere(kind object.Kind) *block {
	return e.pick(e.project.blocks(), func(b *block) bool { return b.kind == kind })
}

func (e editor) create() *block {
	k := weighted(e.dice, kindsOfBlocks, func(k kindOfBlock) int { return k.weight })
	b := &block{id: e.id, kind: k.kind, version: 1, replicas: 1 + e.IntN(3), features: map[string]string{}}
	b.label = fmt.Sprintf("%s%d", strings.ReplaceAll(string(k.kind), "_", ""), e.id)
	if k.labels != nil {
		b.label = oneOf(e.dice, k.labels...)
		if taken, _ := e.project.find(e.config, func(x *block) bool { return x.ref() == b.ref() }); taken != nil {
			return nil
		}
	}
	if k.bodies != nil {
		b.body = oneOf(e.dice, k.bodies...)
	}
	if info, _ := object.Info(k.kind); info.Namespaced {
		b.namespace = object.DefaultNamespace
		needsKeys := k.kind == object.KindBackup || k.kind == object.KindNotification
		if ns := e.anywhere(object.KindNamespace); e.percent(30) && ns != nil && !needsKeys {
			b.namespace = ns.label
		}
	}
	switch k.kind {
	case object.KindVolume, object.KindStatefulSet, object.KindDaemonSet:
		if e.percent(60) || k.kind == object.KindVolume {
			b.size = 10
		}
		if class := e.anywhere(object.KindVolumeClass); e.percent(70) && class != nil {
			b.class = class.label
		}
	case object.KindResourceType:
		e.chooseModule(b)
	case object.KindResource:
		t := e.anywhere(object.KindResourceType)
		if t == nil {
			t = &block{id: -e.id, kind: object.KindResourceType, label: fmt.Sprint("type", e.id), version: 1, features: map[string]string{}}
			e.chooseModule(t)
			e.config.blocks = append(e.config.blocks, t)
		}
		b.typeName, b.replicas = t.label, min(b.replicas, 2)
	case object.KindDeployment:
		if e.percent(8) {
			b.repeat, b.replicas = oneOf(e.dice, "count = 2", `for_each = toset(["eu", "us"])`), 1
		}
	}
	if e.percent(50) {
		e.toggleFeature(b)
	}
	e.config.blocks = append(e.config.blocks, b)
	return b
}

func (e editor) chooseModule(t *block) {
	t.features["module"] = oneOf(e.dice, partsOfTypes...)
	if e.percent(20) {
		t.body = "controller = \"deployment/" + bystanderStack + "/web\"\ncontrols = [\"ready\"]"
	}
}

// formsOfUse returns the ways in which one block can refer to another.
func formsOfUse(from, to *block) []useForm {
	switch pods := from.kind.HasPods(); {
	case from.namespace != to.namespace:
	case pods && to.is(object.KindConfigMap):
		return []useForm{asEnvironment, asFiles, asOneKey}
	case pods && to.is(object.KindSecret):
		return []useForm{asEnvironment, asFiles, asOneKey, asCredentials}
	case pods && to.is(object.KindVolume):
		return []useForm{asWritten, asWritten, asReadOnly, asWrittenAndRead}
	case pods && to.is(object.KindService):
		return []useForm{asHost}
	case from.is(object.KindIngress) && to.is(object.KindService):
		return []useForm{asBackend}
	case from.is(object.KindIngress) && to.is(object.KindSecret):
		return []useForm{asCredentials}
	case from.is(object.KindService, object.KindNetworkPolicy) && to.kind.HasPods():
		return []useForm{asSelected}
	case from.runs() && to.runs() && to.id < from.id: // the order prevents cycles
		return []useForm{asDependency}
	}
	return nil
}

// connect makes a block refer to another one, of any stack.
func (e editor) connect() *block {
	from := e.own(func(b *block) bool {
		return b.runs() || b.is(object.KindIngress, object.KindService, object.KindNetworkPolicy)
	})
	if from == nil {
		return nil
	}
	candidates, ordering := e.project.blocks(), e.percent(25)
	if ordering {
		candidates = e.config.blocks
	}
	to := e.pick(candidates, func(b *block) bool {
		forms := formsOfUse(from, b)
		return len(forms) > 0 && (forms[0] == asDependency) == ordering && !slices.ContainsFunc(from.uses, func(u use) bool { return u.target == b.id })
	})
	if to == nil {
		return nil
	}
	from.uses = append(from.uses, use{to.id, oneOf(e.dice, formsOfUse(from, to)...)})
	return from
}

func (e editor) disconnect() *block {
	b := e.own(func(b *block) bool { return len(b.uses) > 0 })
	if b != nil {
		b.uses = b.uses[1:]
	}
	return b
}

func hasFeatures(b *block) bool {
	return slices.ContainsFunc(features, func(f feature) bool { return f.fits(b) })
}

func (e editor) configure() *block { return e.toggleFeature(e.own(hasFeatures)) }

// toggleFeature adds, changes or removes a feature of a block.
func (e editor) toggleFeature(b *block) *block {
	if b == nil || !hasFeatures(b) {
		return nil
	}
	f := weighted(e.dice, features, func(f feature) int {
		if !f.fits(b) {
			return 0
		}
		return f.weight
	})
	if text := oneOf(e.dice, f.texts...); text != b.features[f.name] {
		b.features[f.name] = text
	} else {
		delete(b.features, f.name)
	}
	return b
}

// change makes a new version of an image, of data, or of a resource type.
func (e editor) change() *block {
	b := e.own(func(b *block) bool { return b.runs() || b.hasData() || b.is(object.KindResourceType) })
	if b == nil {
		return nil
	}
	b.version = e.id
	if e.percent(25) {
		e.config.output = e.id
	}
	if b.is(object.KindResourceType) && e.percent(30) {
		b.features["module"] = oneOf(e.dice, partsOfTypes...)
	}
	return b
}

// breakRelease makes a version that fails. It is in the next plan only.
func (e editor) breakRelease() *block {
	b := e.own(func(b *block) bool { return b.runs() || b.hasData() || b.is(object.KindResourceType) })
	if b != nil {
		b.broken = true
	}
	return b
}

func (e editor) scale() *block {
	b := e.own(func(b *block) bool { return b.runs() && !b.is(object.KindPod, object.KindDaemonSet) })
	if b != nil {
		b.replicas = e.IntN(5)
	}
	return b
}

// rename gives a block another label or name attribute, or the label that it had before.
func (e editor) rename() *block {
	b := e.own(func(b *block) bool {
		return b.namespace != "" && object.FixedName(b.kind) == "" && !b.is(object.KindVolume)
	})
	if b == nil {
		return nil
	}
	was := b.address()
	first, _, renamed := strings.Cut(b.label, "-")
	switch back := e.percent(50); {
	case e.percent(20) && b.repeat == "" && !b.is(object.KindResource):
		b.name = fmt.Sprintf("%s-n%d", first, e.id)
		return b
	case back && renamed:
		b.label = first
	default:
		b.label = fmt.Sprintf("%s-r%d", first, e.id)
	}
	b.movedFrom(was)
	return b
}

// move moves a block into the stack's module, or out of it.
func (e editor) move() *block {
	b := e.own(func(b *block) bool { return b.namespace != "" })
	if b != nil {
		was := b.address()
		b.inModule = !b.inModule
		b.movedFrom(was)
	}
	return b
}

func (e editor) relabel() *block {
	b := e.own(func(b *block) bool { return !b.is(object.KindResource, object.KindResourceType) })
	switch tier := oneOf(e.dice, "1", "2"); {
	case b == nil:
	case b.is(object.KindPod), b.kind.HasPods() && e.percent(50):
		b.features["tier"] = tier
	default:
		b.features["labels"] = fmt.Sprintf(`labels = { tier = %q, disk = "ssd" }`, tier)
	}
	return b
}

func (e editor) remove() *block {
	b := e.own(func(b *block) bool { return !b.is(object.KindNetwork) })
	if b == nil {
		return nil
	}
	e.config.drop(b)
	if b.is(object.KindVolume) && e.percent(50) {
		e.config.removed = append(e.config.removed, removal{b, true})
	}
	return b
}

func (e editor) release() *block {
	b := e.own(canChangeStack)
	if b != nil {
		e.config.drop(b)
		e.config.removed = append(e.config.removed, removal{block: b})
		e.project.released = append(e.project.released, b)
	}
	return b
}

func canChangeStack(b *block) bool {
	return b.namespace != "" && b.repeat == "" && !b.is(object.KindResource)
}

// adopt declares an object that a stack has released.
func (e editor) adopt() *block {
	was := e.pick(e.project.released, func(*block) bool { return true })
	if was == nil {
		return nil
	}
	e.project.released = slices.DeleteFunc(e.project.released, func(b *block) bool { return b == was })
	e.config.removed = slices.DeleteFunc(e.config.removed, func(r removal) bool { return r.block.id == was.id })
	if declared, _ := e.project.find(e.config, func(b *block) bool { return b.id == was.id }); declared != nil {
		return nil // the release was given up
	}
	b := was.clone()
	b.imported, b.inModule, b.formers = true, false, nil
	e.config.blocks = append(e.config.blocks, b)
	return b
}

func (e editor) resize() *block {
	b := e.own(func(b *block) bool { return b.size > 0 })
	if b != nil {
		b.size += 10
	}
	return b
}

// relabelVolume gives the volume of a set another label. It takes the data along, confirms a fresh start, or
// does neither.
func (e editor) relabelVolume() *block {
	b := e.own(func(b *block) bool { return b.size > 0 && b.kind.HasPods() })
	if b == nil {
		return nil
	}
	next := ownVolume{suffix: fmt.Sprint(e.id), start: b.own.start}
	switch n := e.IntN(10); {
	case n < 6:
		next.former = b.own.label()
	case n < 8:
		next.start, next.fresh = e.id, true
	}
	b.own = next
	return b
}

// addMigration gives a workload a volume, and a job that writes the volume before the workload does.
func (e editor) addMigration() *block {
	b := e.own(func(b *block) bool {
		return b.is(object.KindDeployment, object.KindStatefulSet) && b.repeat == "" && !b.inModule
	})
	if b == nil {
		return nil
	}
	const apart = 1 << 20 // from the IDs of other blocks
	volume := &block{id: -e.id, kind: object.KindVolume, label: fmt.Sprint("data", e.id), namespace: b.namespace, size: 10, features: map[string]string{}}
	job := &block{
		id: -e.id - apart, kind: object.KindJob, label: fmt.Sprint("migrate", e.id), namespace: b.namespace, migrates: true,
		version: 1, replicas: 1, uses: []use{{volume.id, asWritten}}, features: map[string]string{},
	}
	e.config.blocks = append(e.config.blocks, volume, job)
	b.replicas, b.uses = 1, append(b.uses, use{volume.id, asWritten}, use{job.id, asDependency})
	return job
}
