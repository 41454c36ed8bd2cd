package planner

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// mounting gives a workload persistent volumes, and returns it.
func mounting[W object.Workload](w W, readOnly bool, volumes ...string) W {
	t := w.Template()
	for i, name := range volumes {
		as := fmt.Sprint("mount-", i)
		t.Volumes = append(t.Volumes, object.Volume{Name: as, Volume: name})
		t.Containers[0].Mounts = append(t.Containers[0].Mounts, object.Mount{Volume: as, Path: "/" + as, ReadOnly: readOnly})
	}
	return w
}

func namedVolume(name string) *object.PersistentVolume {
	return &object.PersistentVolume{Meta: meta(object.KindVolume, name), Spec: object.PersistentVolumeSpec{Size: 1 << 20}}
}

func nightlyJob(memory object.Bytes, change ...func(*object.Job)) *object.Job {
	j := migrateJob("backup:1", change...)
	j.Name, j.Spec.Pod.Containers[0].Resources.Memory = "backup", memory
	if !j.Spec.Manual {
		j.Spec.Schedule = "03:00"
	}
	return j
}

func wantUnplaced(t *testing.T, p object.Plan, want string) {
	t.Helper()
	u := p.Forecast.Unplaced
	if want == "" && len(u) > 0 || want != "" && (len(u) != 1 || !strings.Contains(u[0].Pod.Name+": "+u[0].Reason, want)) {
		t.Errorf("unplaced %q, want %q", u, want)
	}
}

func TestJobsThatCouldNeverRun(t *testing.T) {
	elsewhere := func(j *object.Job) { j.Spec.Pod.Constraints = []object.Constraint{{Attribute: "disk", Value: "ssd"}} }
	quota := &object.Namespace{Meta: meta(object.KindNamespace, "default"), Spec: object.NamespaceSpec{Quota: &object.Quota{Memory: 1 << 30}}}
	huge := nightlyJob(500 << 30)
	full := deployment("web", "web:1", 2, func(d *object.Deployment) { d.Spec.Pod.Containers[0].Resources.Memory = 7 << 30 })
	checked := deployment("web", "web:1", 1, func(d *object.Deployment) {
		d.Spec.Update.Checks = []object.Check{{Name: "smoke", Run: &object.RunSource{Pod: huge.Spec.Pod}}}
	})
	for name, test := range map[string]struct {
		objects []object.Object
		want    string
	}{
		"memory":            {[]object.Object{huge}, "backup-1-0: job.backup could never run: 0 of 2 nodes fit: 2 memory (asks 500Gi, 8Gi free at most)"},
		"by hand":           {[]object.Object{nightlyJob(500<<30, func(j *object.Job) { j.Spec.Manual = true })}, "2 memory"},
		"by the apply":      {[]object.Object{migrateJob("m:1", elsewhere)}, "migrate-1-0: "},
		"a constraint":      {[]object.Object{nightlyJob(1, elsewhere)}, "2 constraint disk = ssd"},
		"the quota":         {[]object.Object{quota, nightlyJob(2 << 30)}, "a pod requests 2Gi memory, which is more than the quota of namespace default"},
		"a check":           {[]object.Object{checked}, `web-smoke: the check "smoke" of deployment.web could never run`},
		"nodes full so far": {[]object.Object{full, nightlyJob(4 << 30)}, ""},
	} {
		t.Run(name, func(t *testing.T) { wantUnplaced(t, newCluster(t, 2).plan(request(test.objects...)), test.want) })
	}
}

// A plan answers for the jobs of other stacks only if it takes their last node away.
func TestAPlanReportsTheJobsThatItStrands(t *testing.T) {
	c := newCluster(t, 1)
	broken := nightlyJob(500 << 30)
	broken.Name = "broken"
	add(t, c.store, "other", nightlyJob(2<<30), broken)
	wantUnplaced(t, c.plan(request(deployment("web", "web:1", 1))), "")
	limited := func(memory object.Bytes) plan.Desired {
		return request(&object.Namespace{Meta: meta(object.KindNamespace, "default"), Spec: object.NamespaceSpec{Quota: &object.Quota{Memory: memory}}})
	}
	wantUnplaced(t, c.plan(limited(4<<30)), "")
	wantUnplaced(t, c.plan(limited(1<<30)), "job.backup could never run")

	c.carryOut(c.plan(request(deployment("web", "web:1", 1))), &scenario{startup: func() time.Duration { return time.Second }, nodes: []nodeChange{{node: "node-1", drain: true}}})
	mine := nightlyJob(1)
	mine.Name = "mine"
	wantUnplaced(t, c.plan(request(mine)), "") // a drain ends
}

func TestVolumesOfABackupAreCreatedTogether(t *testing.T) {
	apps := func(more ...object.Object) plan.Desired {
		return request(append(more, namedVolume("wiki"), namedVolume("mail"), mounting(deployment("wiki", "wiki:1", 1), false, "wiki"), mounting(deployment("mail", "mail:1", 1), false, "mail"), database("db:1", 2))...)
	}
	volumes := []string{"wiki", "mail", "db-0-data", "db-1-data"}
	for name, user := range map[string]object.Object{
		"a job with a schedule":        mounting(nightlyJob(1), true, volumes...),
		"a deployment of a later wave": mounting(deployment("index", "index:1", 1), true, volumes...),
	} {
		t.Run(name, func(t *testing.T) {
			r := apps(user)
			for _, x := range r.Objects[1:] {
				r.Objects[0].DependsOn = append(r.Objects[0].DependsOn, x.Object.Ref())
			}
			c := newCluster(t, 3)
			p := c.plan(r)
			if _, diags := Check(c.store.Snapshot(), &p); diags.HasErrors() {
				t.Fatal(diags)
			}
			wantUnplaced(t, p, "")
			if rev := c.apply(p, time.Second); rev.Status.Phase != object.RevisionHealthy || len(rev.Status.Deviations) > 0 {
				t.Fatalf("%+v", rev.Status)
			}
			for _, name := range volumes {
				if got, want := volumeOf(t, c, name).Spec.Node, volumeOf(t, c, "wiki").Spec.Node; got != want {
					t.Errorf("%s is on %s, and wiki on %s", name, got, want)
				}
			}

			c = newCluster(t, 3)
			c.apply(c.plan(apps()), time.Second)
			wantUnplaced(t, c.plan(r), object.UnplacedApart)
		})
	}
}

func TestOnlyVolumesOfFutureMembersMayBeNamed(t *testing.T) {
	c := newCluster(t, 1)
	p, _ := diffOf(c.store.Snapshot(), request(database("db:1", 2), mounting(nightlyJob(1), true, "db-1-data", "db-2-data")))
	if _, diags := Check(c.store.Snapshot(), &p); len(diags) != 1 || !strings.Contains(diags[0].Detail, "There is no volume.db-2-data") {
		t.Error(diags)
	}
}

func TestSurgeOfADaemonSetWithAVolume(t *testing.T) {
	daemon := func(surge int) *object.DaemonSet {
		set := &object.DaemonSet{Meta: meta(object.KindDaemonSet, "agent")}
		object.SetDefaults(&set.Spec)
		set.Spec.Update.Surge.N, set.Spec.Pod = surge, deployment("agent", "agent:1", 1).Spec.Pod
		return set
	}
	own := func(surge int) *object.DaemonSet {
		set := mounting(daemon(surge), false, "")
		set.Spec.Pod.Volumes[0].Size = 1 << 20
		return set
	}
	shared := namedVolume("logs")
	shared.Spec.Shared = true
	for name, test := range map[string]struct {
		objects []object.Object
		refused bool
	}{
		"its own volume":    {[]object.Object{own(1)}, true},
		"a declared volume": {[]object.Object{namedVolume("logs"), mounting(daemon(1), false, "logs")}, true},
		"without surge":     {[]object.Object{own(0)}, false},
		"read only":         {[]object.Object{namedVolume("logs"), mounting(daemon(1), true, "logs")}, false},
		"shared":            {[]object.Object{shared, mounting(daemon(1), false, "logs")}, false},
	} {
		c := newCluster(t, 1)
		p, _ := diffOf(c.store.Snapshot(), request(test.objects...))
		if _, diags := Check(c.store.Snapshot(), &p); diags.HasErrors() != test.refused || test.refused && !strings.Contains(diags[0].Detail, "Remove surge") {
			t.Errorf("%s: %v", name, diags)
		}
	}
}
