package planner

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

func files(size object.Bytes) *object.PersistentVolume {
	return &object.PersistentVolume{Meta: meta(object.KindVolume, "files"), Spec: object.PersistentVolumeSpec{Size: size}}
}

func volumeOf(t *testing.T, c *cluster, name string) *object.PersistentVolume {
	t.Helper()
	x, ok := state.Find[*object.PersistentVolume](c.store.Snapshot(), object.Ref{Kind: object.KindVolume, Namespace: "default", Name: name})
	if !ok {
		t.Fatalf("there is no volume %s", name)
	}
	return x
}

// A volume that is declared no more is there for the next declaration of its name, in the same
// stack only, until a removed block ends it.
func TestAVolumeStaysUntilItIsDestroyed(t *testing.T) {
	c := newCluster(t, 2)
	c.apply(c.plan(request(files(1<<30), deployment("web", "web:1", 1))), time.Second)
	id := volumeOf(t, c, "files").Spec.Source.ID
	without := request(deployment("web", "web:1", 1))
	p := c.plan(without)
	if len(p.Changes) != 1 || p.Changes[0].Reason != object.ReasonRelease || len(p.DataThat(object.DataKept)) != 1 {
		t.Fatalf("%v %+v", brief(p), p.Forecast.Data)
	}
	c.apply(p, time.Second)
	if x := volumeOf(t, c, "files"); x.Stack != "" || x.Spec.Stack != "shop" || x.Destroyed() {
		t.Fatalf("%+v", x)
	}
	other := request(files(1 << 30))
	other.Stack = "other"
	if _, diags := diffOf(c.store.Snapshot(), other); !diags.HasErrors() || !strings.Contains(diags[0].Detail, "import { to = volume.files }") {
		t.Fatalf("another stack takes the data: %v", diags)
	}
	c.apply(c.plan(request(files(2<<30), deployment("web", "web:1", 1))), time.Second)
	if x := volumeOf(t, c, "files"); x.Stack != "shop" || x.Spec.Source.ID != id || x.Spec.Size != 2<<30 {
		t.Fatalf("it was not taken up again: %+v", x)
	}
	if _, diags := diffOf(c.store.Snapshot(), request(files(1<<30))); !diags.HasErrors() || !strings.Contains(diags[0].Detail, "do not shrink") {
		t.Fatalf("%v", diags)
	}
	without.Removals = []plan.Removal{{Ref: files(1).Ref(), Destroy: true, Data: true}}
	p = c.plan(without)
	if gone := p.DataThat(object.DataDestroyed); len(gone) != 1 || gone[0].Volume.Name != "files" || gone[0].Until.IsZero() {
		t.Fatalf("%v %+v", brief(p), p.Forecast.Data)
	}
	c.apply(p, time.Second)
	if again, diags := diffOf(c.store.Snapshot(), without); diags.HasErrors() || !again.Empty() {
		t.Fatalf("%v %v", brief(again), diags)
	}
}

// Members' volumes count as declared in removed blocks, and a set that goes with its data takes it
// along only if that is said.
func TestMembersDataGoesWhenThatIsSaid(t *testing.T) {
	c := newCluster(t, 3)
	c.apply(c.plan(request(database("db:1", 3))), time.Second)
	third := object.Ref{Kind: object.KindVolume, Namespace: "default", Name: "db-2-data"}
	r := request(database("db:1", 3))
	r.Removals = []plan.Removal{{Ref: third, Destroy: true, Data: true}}
	p, diags := diffOf(c.store.Snapshot(), r)
	if _, found := Check(c.store.Snapshot(), &p); diags.HasErrors() || !strings.Contains(found[0].Detail, "stateful_set.db uses it") {
		t.Fatalf("a volume in use goes: %v %v", diags, found)
	}
	r.Objects = request(database("db:1", 2)).Objects
	p = c.plan(r)
	if gone := p.DataThat(object.DataDestroyed); len(gone) != 1 || gone[0].Volume != third || len(p.DataThat(object.DataKept)) > 0 {
		t.Fatalf("%v %+v", brief(p), p.Forecast.Data)
	}
	c.apply(p, time.Second)
	if again, _ := diffOf(c.store.Snapshot(), r); !again.Empty() {
		t.Fatalf("%v", brief(again))
	}

	destroy := plan.Desired{Stack: "shop", Destroy: true}
	p = c.plan(destroy)
	if left := p.Undecided(); len(left) != 2 || p.Forecast.Outcome != OutcomeHealthy {
		t.Fatalf("%+v", p.Forecast)
	}
	destroy.Data = object.DataDestroy
	p = c.plan(destroy)
	if gone := p.DataThat(object.DataDestroyed); len(gone) != 2 || len(p.Undecided()) > 0 {
		t.Fatalf("%v %+v", brief(p), p.Forecast.Data)
	}
	c.apply(p, time.Second)
	for x := range state.All[*object.PersistentVolume](c.store.Snapshot(), object.KindVolume) {
		if !x.Destroyed() {
			t.Errorf("%+v", x)
		}
	}
}

// A new name without a moved block would leave the data behind.
func TestASetWithAnotherNameWouldBeginEmpty(t *testing.T) {
	c := newCluster(t, 1)
	c.apply(c.plan(request(database("db:1", 1))), time.Second)
	store := database("db:1", 1, func(s *object.StatefulSet) { s.Name = "store" })
	r := request(store)
	_, diags := diffOf(c.store.Snapshot(), r)
	if !diags.HasErrors() || !strings.Contains(diags[0].Detail, "moved {\n  from = stateful_set.db\n  to   = stateful_set.store\n}") {
		t.Fatalf("%v", diags)
	}
	r.Removals = []plan.Removal{{Ref: database("", 1).Ref(), Destroy: true}}
	if _, diags = diffOf(c.store.Snapshot(), r); diags.HasErrors() {
		t.Fatal(diags)
	}
}

// Two pods that would write one volume are refused, whatever makes them.
func TestOneWriterInAPlan(t *testing.T) {
	writes := func(o object.Object, readOnly bool) object.Object {
		pod := object.TemplateOf(o)
		pod.Volumes = []object.Volume{{Name: "files", Volume: "files"}}
		pod.Containers[0].Mounts = []object.Mount{{Volume: "files", Path: "/files", ReadOnly: readOnly}}
		return o
	}
	job := func(name string, replicas int) object.Object {
		j := &object.Job{Meta: meta(object.KindJob, name)}
		object.SetDefaults(&j.Spec)
		j.Spec.Replicas, j.Spec.Schedule = replicas, "@daily"
		j.Spec.Pod = deployment("x", name, 1).Spec.Pod
		return j
	}
	shared := files(1 << 30)
	shared.Spec.Shared = true
	for name, x := range map[string]struct {
		objects []object.Object
		want    string // "" for none
	}{
		"two workloads":   {[]object.Object{files(1), writes(deployment("a", "a", 1), false), writes(deployment("b", "b", 1), false)}, "written by deployment.a and deployment.b"},
		"two pods":        {[]object.Object{files(1), writes(deployment("a", "a", 2), false)}, "by the 2 pods of deployment.a"},
		"a parallel job":  {[]object.Object{files(1), writes(job("j", 2), false)}, "by the 2 pods of job.j"},
		"a job beside":    {[]object.Object{files(1), writes(job("j", 1), false), writes(deployment("a", "a", 1), false)}, "written by job.j and deployment.a"},
		"one after other": {[]object.Object{files(1), writes(job("j", 1), false), writes(job("k", 1), false)}, ""},
		"a reader":        {[]object.Object{files(1), writes(deployment("a", "a", 1), false), writes(deployment("b", "b", 3), true)}, ""},
		"shared":          {[]object.Object{shared, writes(deployment("a", "a", 3), false)}, ""},
		"no volume":       {[]object.Object{writes(deployment("a", "a", 1), false)}, "There is no volume.files in the cluster"},
	} {
		c := newCluster(t, 2)
		p, diags := diffOf(c.store.Snapshot(), request(x.objects...))
		if diags.HasErrors() {
			t.Fatal(name, diags)
		}
		_, found := Check(c.store.Snapshot(), &p)
		if found.HasErrors() != (x.want != "") || x.want != "" && !strings.Contains(found[0].Detail, x.want) {
			t.Errorf("%s: %v", name, found)
		}
	}
}

// requireOneWriter fails if two pods write one directory.
func requireOneWriter(t *testing.T, v *state.Snapshot) {
	t.Helper()
	by := map[string]string{}
	for p := range state.All[*object.Pod](v, object.KindPod) {
		if p.Spec.Node == "" || p.Terminal() {
			continue
		}
		var dirs []string
		if template := v.Template(p); template != nil {
			dirs = template.WritesDirectories()
		}
		for _, m := range p.Spec.Volumes {
			dirs = append(dirs, m.Source.Path)
		}
		for _, dir := range dirs {
			if other := by[p.Spec.Node+dir]; other != "" {
				t.Fatalf("%s and %s both write %s on %s", other, p.Name, dir, p.Spec.Node)
			}
			by[p.Spec.Node+dir] = p.Name
		}
	}
}

// A deployment keeps its name and its data when its directory becomes a declared volume.
func TestADirectoryBecomesADeclaredVolume(t *testing.T) {
	c := newCluster(t, 3)
	mounts := []object.Mount{{Volume: "files", Path: "/files"}}
	old := deployment("wiki", "wiki:1", 1)
	old.Spec.Pod.Containers[0].Mounts = mounts
	old.Spec.Pod.Volumes = []object.Volume{{Name: "files", HostPath: "/srv/wiki"}}
	old.Spec.Pod.Constraints = []object.Constraint{{Attribute: "node", Operator: "=", Value: "node-2"}}
	c.apply(c.plan(request(old)), time.Second)
	now := deployment("wiki", "wiki:1", 1)
	now.Spec.Pod.Containers[0].Mounts = mounts
	now.Spec.Pod.Volumes = []object.Volume{{Name: "files", Volume: "files"}}
	r := request(files(1<<30), now)
	r.Imports = []plan.Import{{Ref: files(1).Ref(), Volume: &object.PersistentVolume{Meta: meta(object.KindVolume, "files"), Spec: object.PersistentVolumeSpec{Node: "node-2", Source: object.VolumeSource{Path: "/srv/wiki"}}}}}
	p := c.plan(r)
	if p.Forecast.Outcome != OutcomeHealthy || len(p.Forecast.Placements) != 1 || p.Forecast.Placements[0].Node != "node-2" {
		t.Fatalf("%s %s %v", p.Forecast.Outcome, p.Forecast.Reason, p.Forecast.Placements)
	}
	if rev := c.carryOut(p, &scenario{startup: func() time.Duration { return time.Second }, every: func(v *state.Snapshot) { requireOneWriter(t, v) }}); rev.Status.Phase != object.RevisionHealthy {
		t.Fatalf("%+v", rev.Status)
	}
	if again, diags := diffOf(c.store.Snapshot(), r); diags.HasErrors() || !again.Empty() {
		t.Fatalf("%v %v", brief(again), diags)
	}
}

// A deployment and a bare pod whose data lies in directories of a node become a stateful set in
// one plan. No two pods write a directory at a time, neither on the way there nor back.
func TestDirectoriesBecomeAStatefulSet(t *testing.T) {
	hosted := func(pod *object.PodTemplate, dir string) {
		pod.Volumes = []object.Volume{{Name: "data", HostPath: dir}}
		pod.Containers[0].Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
		pod.Constraints = []object.Constraint{{Attribute: "node", Operator: "=", Value: "node-1"}}
	}
	before := func() plan.Desired {
		web := deployment("db", "db:1", 1)
		hosted(&web.Spec.Pod, "/srv/db")
		bare := &object.Pod{Meta: meta(object.KindPod, "second")}
		template := deployment("x", "db:1", 1).Spec.Pod
		bare.Spec.Pod = &template
		bare.Spec.Pod.Restart = "always"
		hosted(bare.Spec.Pod, "/srv/second")
		return request(web, bare)
	}
	after := func(image string) plan.Desired {
		set := database(image, 2)
		set.Spec.Pod.Containers[0] = deployment("x", image, 1).Spec.Pod.Containers[0]
		set.Spec.Pod.Containers[0].Mounts = []object.Mount{{Volume: "data", Path: "/data"}}
		set.Spec.Update.ProgressDeadline = object.Duration(time.Minute)
		r := request(set)
		for i, dir := range []string{"/srv/db", "/srv/second"} {
			x := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "default", Name: "db-" + string(rune('0'+i)) + "-data"},
				Spec: object.PersistentVolumeSpec{Size: 1 << 30, Of: set.Ref(), Member: i, As: "data", Node: "node-1", Source: object.VolumeSource{Path: dir}}}
			r.Imports = append(r.Imports, plan.Import{Ref: x.Ref(), Volume: x})
		}
		return r
	}
	writers := func(v *state.Snapshot) { requireOneWriter(t, v) }
	for _, fails := range []bool{false, true} {
		c := newCluster(t, 3)
		c.apply(c.plan(before()), time.Second)
		p := c.plan(after("db:2"))
		if f := p.Forecast; f.Outcome != OutcomeHealthy || len(p.DataThat(object.DataImported)) != 2 {
			t.Fatalf("%s %s %+v\n%v", f.Outcome, f.Reason, f.Data, brief(p))
		}
		t.Log(brief(p))
		if p.Changes[len(p.Changes)-1].Ref.Kind != object.KindStatefulSet {
			t.Errorf("the set does not come last: %v", brief(p))
		}
		began := c.now
		rev := c.carryOut(p, &scenario{startup: func() time.Duration {
			if fails && c.now.Sub(began) < 30*time.Second { // the new version never becomes ready
				return time.Hour
			}
			return time.Second
		}, every: writers, limit: 30 * time.Minute})
		if !fails {
			if rev.Status.Phase != object.RevisionHealthy {
				t.Fatalf("%+v", rev.Status)
			}
			for i := range 2 {
				x := volumeOf(t, c, "db-"+string(rune('0'+i))+"-data")
				if !x.Spec.Source.Imported || x.Spec.Writer.Pod != "db-"+string(rune('0'+i)) {
					t.Errorf("%+v", x.Spec)
				}
			}
			if again, diags := diffOf(c.store.Snapshot(), after("db:2")); diags.HasErrors() || !again.Empty() {
				t.Fatalf("%v %v", brief(again), diags)
			}
			for _, r := range []plan.Desired{before(), after("db:3")} { // an older configuration, and forth again
				p := c.plan(r)
				if p.Forecast.Outcome != OutcomeHealthy {
					t.Fatalf("%s %s\n%v", p.Forecast.Outcome, p.Forecast.Reason, brief(p))
				}
				if rev := c.carryOut(p, &scenario{startup: func() time.Duration { return time.Second }, every: writers}); rev.Status.Phase != object.RevisionHealthy {
					t.Fatalf("%+v", rev.Status)
				}
			}
			continue
		}
		if rev.Status.Phase != object.RevisionReverted {
			t.Fatalf("%+v", rev.Status)
		}
		if again, diags := diffOf(c.store.Snapshot(), before()); diags.HasErrors() || !again.Empty() {
			t.Fatalf("%v %v", brief(again), diags)
		}
		for x := range state.All[*object.PersistentVolume](c.store.Snapshot(), object.KindVolume) {
			t.Errorf("%s is left: %+v", x.Name, x.Spec)
		}
	}
}

// What a revision destroyed is there again with its data when that revision is reverted.
func TestARevertBringsDestroyedDataBack(t *testing.T) {
	c := newCluster(t, 2)
	c.apply(c.plan(request(files(2<<30), database("db:1", 1))), time.Second)
	files1, member := volumeOf(t, c, "files"), volumeOf(t, c, "db-0-data")
	r := plan.Desired{Stack: "shop", Objects: request(deployment("web", "web:1", 1)).Objects,
		Removals: []plan.Removal{{Ref: files1.Ref(), Destroy: true, Data: true}, {Ref: member.Spec.Of, Destroy: true, Data: true}}}
	p := c.plan(r)
	if len(p.DataThat(object.DataDestroyed)) != 2 {
		t.Fatalf("%v %+v", brief(p), p.Forecast.Data)
	}
	for i := range p.Changes { // the failure comes last, as with an apply that took over
		if p.Changes[i].Ref.Kind == object.KindDeployment {
			p.Changes[i].Wave = p.Waves + 1
		}
	}
	began := c.now
	rev := c.carryOut(p, &scenario{startup: func() time.Duration {
		if c.now.Sub(began) < time.Minute {
			return time.Hour
		}
		return time.Second
	}})
	if rev.Status.Phase != object.RevisionReverted {
		t.Fatalf("%+v", rev.Status)
	}
	for _, was := range []*object.PersistentVolume{files1, member} {
		is := volumeOf(t, c, was.Name)
		if is.Destroyed() || is.Spec.Was != "" || is.Spec.Source.ID != was.Spec.Source.ID || is.Spec.Size != was.Spec.Size || is.Stack != was.Stack || is.Spec.Node != was.Spec.Node {
			t.Errorf("%s was %+v and is %+v", was.Name, was.Spec, is.Spec)
		}
	}
	if n := c.store.Snapshot().Count(object.KindVolume); n != 2 {
		t.Errorf("%d volumes", n)
	}
	if again, diags := diffOf(c.store.Snapshot(), request(files(2<<30), database("db:1", 1))); diags.HasErrors() || !again.Empty() {
		t.Fatalf("%v %v", brief(again), diags)
	}
}

// Ways back neither shrink nor destroy data, and the configuration of then asks for no change.
func TestWaysBackLeaveDataAsItIs(t *testing.T) {
	small, large := request(files(1<<30), database("db:1", 1)), request(files(2<<30), database("db:1", 1, func(s *object.StatefulSet) { s.Spec.Pod.Volumes[0].Size = 2 << 30 }))
	large.Objects = append(large.Objects, plan.Object{Object: &object.PersistentVolume{Meta: meta(object.KindVolume, "more"), Spec: object.PersistentVolumeSpec{Size: 1}}})
	check := func(c *cluster) {
		t.Helper()
		for _, name := range []string{"files", "db-0-data"} {
			if x := volumeOf(t, c, name); x.Spec.Size != 2<<30 || x.Destroyed() {
				t.Errorf("%s: %+v", name, x.Spec)
			}
		}
		if again, diags := diffOf(c.store.Snapshot(), small); diags.HasErrors() || !again.Empty() {
			t.Errorf("the configuration of then: %v %v", brief(again), diags)
		}
	}

	c := newCluster(t, 2)
	c.apply(c.plan(small), time.Second)
	c.apply(c.plan(large), time.Second)
	back := small
	back.Cause, back.Target = "rollback", 1
	p := c.plan(back)
	if len(p.Warnings) != 2 || len(p.DataThat(object.DataDestroyed)) > 0 {
		t.Errorf("%v %+v", p.Warnings, p.Forecast.Data)
	}
	if rev := c.apply(p, time.Second); rev.Status.Phase != object.RevisionHealthy {
		t.Fatalf("%+v", rev.Status)
	}
	volumeOf(t, c, "more")
	check(c)

	c = newCluster(t, 2)
	c.apply(c.plan(small), time.Second)
	fails := large
	web := deployment("web", "web:1", 1)
	fails.Objects = append(fails.Objects, plan.Object{Object: web, DependsOn: []object.Ref{database("", 1).Ref()}})
	if rev := c.apply(c.plan(fails), time.Hour); rev.Status.Phase != object.RevisionReverted {
		t.Fatalf("%+v", rev.Status)
	}
	check(c)
}

// A class goes only when nothing is of it; kept data keeps it.
func TestAClassStaysAsLongAsItsVolumes(t *testing.T) {
	c := newCluster(t, 1)
	class := &object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "nas"}, Spec: object.VolumeClassSpec{Retain: object.DefaultRetain, NFS: &object.NFSStorage{Server: "nas.example", Path: "/export"}}}
	x := files(1 << 30)
	x.Spec.Class = "nas"
	c.apply(c.plan(request(class, x)), time.Second)
	p, diags := diffOf(c.store.Snapshot(), request(x))
	if _, found := Check(c.store.Snapshot(), &p); diags.HasErrors() || !found.HasErrors() || !strings.Contains(found[0].Detail, "volume.files") {
		t.Errorf("%v %v", diags, found)
	}
	p = c.plan(plan.Desired{Stack: "shop", Destroy: true, Data: object.DataKeep})
	if _, found := Check(c.store.Snapshot(), &p); found.HasErrors() {
		t.Error(found)
	}
	c.apply(p, time.Second)
	if _, ok := c.store.Snapshot().Get(class.Ref()); !ok {
		t.Error("the class of kept data is gone")
	}
}

func TestAClassStaysWhileAVolumeMovesToIt(t *testing.T) {
	c := newCluster(t, 1)
	class := &object.VolumeClass{Meta: object.Meta{Kind: object.KindVolumeClass, Name: "fast"}}
	c.deploy(request(class, files(1<<30)))
	x := volumeOf(t, c, "files")
	moving := x.Clone().(*object.PersistentVolume)
	moving.Spec.Move = &object.VolumeMove{Phase: object.MoveCopying, With: []string{x.Name}, From: x.Location(), To: object.VolumeLocation{Class: class.Name}}
	move := object.Changeset{Author: "test", Time: c.now}
	move.Update(x, moving)
	if _, err := c.store.Apply(c.store.Snapshot().Index()+1, move); err != nil {
		t.Fatal(err)
	}
	p, diags := diffOf(c.store.Snapshot(), request(files(1<<30)))
	if _, found := Check(c.store.Snapshot(), &p); diags.HasErrors() || !found.HasErrors() || found[0].Summary != "Class is in use" {
		t.Errorf("got %v and %v, want a refusal to delete the class", diags, found)
	}
}
