package admission_test

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/admission"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

type (
	objects = []object.Object
	changes = []object.Change
)

func meta(k object.Kind, name string) object.Meta {
	m := object.Meta{Kind: k, Name: name, Version: 1, StatusVersion: 1}
	if info, _ := object.Info(k); info.Namespaced {
		m.Namespace = "default"
	}
	return m
}

// with returns a copy of an object with a change.
func with[T object.Object](o T, change func(T)) T {
	c := o.Clone().(T)
	change(c)
	return c
}

func protect[T object.Object](o T) T { return with(o, func(c T) { c.Head().PreventDestroy = true }) }

func create(o object.Object) object.Change {
	return object.Change{Op: object.OpCreate, Ref: o.Ref(), Object: object.Any{Object: o}}
}

func update(o object.Object) object.Change {
	return object.Change{Op: object.OpUpdate, Ref: o.Ref(), Part: object.PartSpec, Prior: 1, Object: object.Any{Object: o}}
}

func status(o object.Object) object.Change {
	return object.Change{Op: object.OpUpdate, Ref: o.Ref(), Part: object.PartStatus, Prior: 1, Object: object.Any{Object: o}}
}

func remove(o object.Object) object.Change {
	return object.Change{Op: object.OpDelete, Ref: o.Ref(), Prior: 1}
}

// revision returns an unfinished revision that makes changes.
func revision(stack string, number int, list ...object.Change) *object.Revision {
	r := &object.Revision{Meta: meta(object.KindRevision, object.RevisionName(stack, number)), Spec: object.RevisionSpec{Stack: stack, Number: number}, Status: object.RevisionStatus{Phase: object.RevisionRunning}}
	r.Stack = stack
	for _, c := range list {
		r.Spec.Changes = append(r.Spec.Changes, object.RevisionChange{Op: c.Op, Ref: c.Ref, After: c.Object})
	}
	return r
}

// planned returns the changeset of an apply that makes changes.
func planned(list ...object.Change) changes { return changes{create(revision("shop", 2, list...))} }

func scheduling(name string, namespaces ...string) *object.Scheduling {
	return &object.Scheduling{Meta: meta(object.KindScheduling, name), Spec: object.SchedulingSpec{Namespaces: namespaces}}
}

var (
	settings = &object.ConfigMap{Meta: meta(object.KindConfigMap, "settings")}
	note     = &object.ResourceType{Meta: meta(object.KindResourceType, "note")}
	one      = &object.Instance{Meta: meta("resource.note", "one")}
	node     = &object.Node{Meta: meta(object.KindNode, "n1")}
	class    = &object.VolumeClass{Meta: meta(object.KindVolumeClass, object.ClassName(""))}
	volume   = &object.PersistentVolume{Meta: meta(object.KindVolume, "data"), Spec: object.PersistentVolumeSpec{Node: "n1"}}
	writer   = &object.Pod{Meta: meta(object.KindPod, "db-0"), Spec: object.PodSpec{Node: "n1", Template: "a", Volumes: []object.PodVolume{{Name: "data", Volume: "data"}}}}
	web      = &object.Deployment{Meta: meta(object.KindDeployment, "web"), Spec: object.DeploymentSpec{Pod: object.PodTemplate{Volumes: []object.Volume{{Name: "data", Volume: "data"}}}}}

	destroyed = with(volume, func(x *object.PersistentVolume) { x.Spec.Destroyed = time.Unix(1, 0) })
	ofWeb     = with(writer, func(p *object.Pod) { p.Owner = refOf(object.KindReplicaSet, "web-1") })
)

func refOf(k object.Kind, name string) object.Ref {
	return object.Ref{Kind: k, Namespace: "default", Name: name}
}

func TestRules(t *testing.T) {
	renamed := revision("shop", 2, remove(settings))
	renamed.Spec.Changes[0].To = refOf(object.KindConfigMap, "options")
	replaced := revision("shop", 2, update(writer))
	replaced.Spec.Changes[0].Replaces = true
	deleting := with(one, func(in *object.Instance) { in.Status.Deleting = time.Unix(1, 0) })
	part := func(o object.Object) object.Object {
		return with(protect(o), func(c object.Object) { c.Head().Instance = one.Ref() })
	}
	inPhase := func(phase object.PodPhase) *object.Pod {
		return with(writer, func(p *object.Pod) { p.Status.Phase = phase })
	}
	pendingA := revision("pay", 1, create(scheduling("a", "x")))
	ranOnce := &object.Job{Meta: meta(object.KindJob, "backup"), Spec: object.JobSpec{Hand: []object.JobHand{{ID: "1", Env: map[string]string{"GONE": "x"}}}}}

	for _, test := range []struct {
		name    string
		rule    func(*admission.Write) error
		stored  objects
		changes changes
		want    string // part of the error; empty if the write is admitted
	}{
		{"unprotected", admission.PreventDestroy, objects{settings}, changes{remove(settings)}, ""},
		{"protection is removed", admission.PreventDestroy, objects{protect(settings)}, changes{update(settings)}, ""},
		{"protection is removed in the same write", admission.PreventDestroy, objects{protect(settings)}, changes{update(settings), remove(settings)}, "protected"},
		{"deleted and created again", admission.PreventDestroy, objects{protect(settings)}, changes{remove(settings), create(protect(settings))}, "protected"},
		{"given to an owner", admission.PreventDestroy, objects{protect(settings)}, changes{update(with(settings, func(o *object.ConfigMap) { o.Owner = web.Ref() }))}, "protected"},
		{"protected and renamed", admission.PreventDestroy, objects{protect(settings)}, changes{create(renamed)}, ""},
		{"protected and replaced", admission.PreventDestroy, objects{protect(writer)}, changes{create(replaced)}, "protected"},
		{"protected volume", admission.PreventDestroy, objects{protect(volume)}, changes{update(destroyed)}, "protected"},
		{"protected instance with a controller", admission.PreventDestroy, objects{protect(one)}, changes{status(deleting)}, "protected"},
		{"protected part of an instance", admission.PreventDestroy, objects{one, part(settings)}, changes{status(deleting)}, "config_map/default/settings: is protected"},
		{"an instance leaves its volumes", admission.PreventDestroy, objects{one, part(volume)}, changes{status(deleting)}, ""},

		{"type with its instances", admission.TypesInUse, objects{note, one}, changes{remove(note), remove(one)}, ""},
		{"type with its instances by a plan", admission.TypesInUse, objects{note, one}, planned(remove(one), remove(note)), ""},
		{"type while an instance is created", admission.TypesInUse, objects{note}, changes{remove(note), create(one)}, "has instances"},
		{"type while an instance is cleaned up", admission.TypesInUse, objects{note, one}, changes{status(deleting), remove(note)}, "has instances"},
		{"type of which a later wave creates an instance", admission.TypesInUse, objects{note, revision("pay", 1, create(one))}, changes{remove(note)}, "has instances"},
		{"instance with its type", admission.TypesInUse, nil, planned(create(note), create(one)), ""},
		{"instance without its type", admission.TypesInUse, nil, planned(create(one)), "needs resource_type.note"},

		{"two schedulings at once", admission.OneScheduling, nil, changes{create(scheduling("a", "x")), create(scheduling("b", "x"))}, "has scheduling.a already"},
		{"a namespace changes its scheduling", admission.OneScheduling, objects{scheduling("a", "x")}, changes{create(scheduling("b", "x")), update(scheduling("a", "y"))}, ""},
		{"a later wave creates a scheduling", admission.OneScheduling, objects{pendingA}, planned(create(scheduling("b", "x"))), "has scheduling.a already"},
		{"the wave is superseded", admission.OneScheduling, objects{revision("shop", 1, create(scheduling("a", "x")))}, planned(create(scheduling("b", "x"))), ""},
		{"a conflict of others", admission.OneScheduling, objects{scheduling("a", "x"), scheduling("b", "x")}, changes{create(scheduling("c", "y"))}, ""},

		{"an owned pod is stopped", admission.OwnedTemplates, objects{ofWeb}, changes{update(ofWeb.Stopped("by hand"))}, ""},
		{"an owned pod names another template", admission.OwnedTemplates, objects{ofWeb}, changes{update(with(ofWeb, func(p *object.Pod) { p.Spec.Template = "b" }))}, "belongs to"},
		{"and drops its owner", admission.OwnedTemplates, objects{ofWeb}, changes{update(with(writer, func(p *object.Pod) { p.Spec.Template = "b" }))}, "belongs to"},
		{"a pod is created for an owner", admission.OwnedTemplates, nil, changes{create(ofWeb)}, "belongs to"},

		{"an earlier run has a variable that is gone", admission.JobRuns, objects{ranOnce}, changes{update(ranOnce)}, ""},

		{"a writer is stopped", admission.WriterPods, objects{writer}, changes{update(writer.Stopped("by hand"))}, ""},
		{"a writer is reported as ended", admission.WriterPods, objects{writer}, changes{status(inPhase(object.PodStopped))}, "take its place"},
		{"and deleted", admission.WriterPods, objects{writer}, changes{status(inPhase(object.PodStopped)), remove(writer)}, "writes volumes"},
		{"a status in a specification does not count", admission.WriterPods, objects{writer}, changes{update(inPhase(object.PodStopped))}, ""},
		{"a writer changes its node", admission.WriterPods, objects{writer}, changes{update(with(writer, func(p *object.Pod) { p.Spec.Node = "n2" }))}, "take its place"},
		{"a writer has ended", admission.WriterPods, objects{inPhase(object.PodStopped)}, changes{remove(writer)}, ""},

		{"a node whose writer has ended", admission.NodeOff, objects{node, inPhase(object.PodStopped)}, changes{remove(node)}, ""},
		{"a node whose writer is lost", admission.NodeOff, objects{node, inPhase(object.PodLost)}, changes{remove(node)}, "may still run default/db-0"},
		{"a node is deleted and created again", admission.NodeOff, objects{node, writer}, changes{remove(node), create(node)}, "may still run"},

		{"a node with its data", admission.NodeData, objects{node, volume}, changes{remove(volume), remove(node)}, ""},
		{"the data is created again", admission.NodeData, objects{node, volume}, changes{remove(volume), create(volume), remove(node)}, "on its disk"},
		{"data of a node that is gone", admission.NodeData, objects{volume}, changes{remove(volume)}, ""},

		{"a volume with its workload", admission.VolumesInUse, objects{volume, web, ofWeb}, planned(remove(web), remove(volume)), ""},
		{"a volume with its pod", admission.VolumesInUse, objects{volume, writer}, planned(remove(writer), remove(volume)), ""},
		{"a class with its volume", admission.ClassesInUse, objects{class, volume}, planned(remove(volume), remove(class)), ""},
		{"a class of a destroyed volume", admission.ClassesInUse, objects{class, destroyed}, changes{remove(class)}, ""},
	} {
		err := test.rule(admission.NewWrite(state.Load(1, test.stored).Snapshot(), &object.Changeset{Changes: test.changes}))
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
	}
}

// A write that was admitted conflicts with a write in between that would have had it refused, and not with
// unrelated work.
func TestRulesExpectWhatTheyRead(t *testing.T) {
	unbound := with(writer, func(p *object.Pod) { p.Spec.Node = "" })
	elsewhere := with(writer, func(p *object.Pod) { p.Spec.Node, p.Spec.Volumes = "n2", nil })
	stack := &object.Stack{Meta: meta(object.KindStack, "types")}
	network := &object.Network{Meta: meta(object.KindNetwork, "default")}

	for _, test := range []struct {
		name      string
		rule      func(*admission.Write) error
		stored    objects
		changes   changes
		between   object.Change
		conflicts bool
	}{
		{"a writer is bound", admission.NodeOff, objects{node, unbound}, changes{remove(node)}, update(writer), true},
		{"a pod is bound elsewhere", admission.NodeOff, objects{node}, changes{remove(node)}, create(elsewhere), false},
		{"a volume is placed", admission.NodeData, objects{node}, changes{remove(node)}, create(volume), true},
		{"a volume is placed elsewhere", admission.NodeData, objects{node}, changes{remove(node)}, create(with(volume, func(x *object.PersistentVolume) { x.Spec.Node = "n2" })), false},
		{"the node comes back", admission.NodeData, objects{volume}, changes{remove(volume)}, create(node), true},
		{"a pod mounts the volume", admission.VolumesInUse, objects{volume}, changes{update(destroyed)}, create(writer), true},
		{"a pod mounts nothing", admission.VolumesInUse, objects{volume}, changes{update(destroyed)}, create(elsewhere), false},
		{"a workload mounts the volume", admission.VolumesInUse, objects{volume}, planned(remove(volume)), create(web), true},
		{"a workload of another namespace", admission.VolumesInUse, objects{volume}, planned(remove(volume)), create(with(web, func(d *object.Deployment) { d.Namespace = "pay" })), false},
		{"a volume of the class", admission.ClassesInUse, objects{class}, changes{remove(class)}, create(volume), true},
		{"an instance is created", admission.TypesInUse, objects{note}, changes{remove(note)}, create(one), true},
		{"an instance is planned", admission.TypesInUse, objects{note}, changes{remove(note)}, planned(create(one))[0], true},
		{"the type is deleted", admission.TypesInUse, objects{note}, planned(create(one)), remove(note), true},
		{"the type's stack gets a revision", admission.TypesInUse, objects{stack, with(note, func(t *object.ResourceType) { t.Stack = "types" })}, changes{create(one)}, update(stack), true},
		{"another scheduling", admission.OneScheduling, nil, changes{create(scheduling("b", "x"))}, create(scheduling("a", "x")), true},
		{"a node joins", admission.Network, objects{network}, changes{update(network)}, create(node), true},
	} {
		store, c := state.Load(1, test.stored), object.Changeset{Changes: test.changes}
		if err := test.rule(admission.NewWrite(store.Snapshot(), &c)); err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		if _, err := store.Apply(2, object.Changeset{Changes: changes{test.between}}); err != nil {
			t.Fatalf("%s: %v", test.name, err)
		}
		if _, err := store.Apply(3, c); object.IsCode(err, object.CodeConflict) != test.conflicts || err != nil && !test.conflicts {
			t.Errorf("%s: got %v, want a conflict: %t", test.name, err, test.conflicts)
		}
	}
}
