package statistics

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

var (
	noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)
	web  = object.Ref{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func expectRequests(t *testing.T, s *Store, want uint64, names ...Name) {
	t.Helper()
	samples, err := s.Query(t.Context(), names, time.Time{})
	check(t, err)
	var sum object.Sample
	for _, x := range samples {
		sum.Add(x)
	}
	if sum.Requests != want {
		t.Errorf("%v has %d requests, want %d", names, sum.Requests, want)
	}
}

func copyAll(t *testing.T, from, to *Store, at *Cursor) {
	t.Helper()
	for more := true; more; {
		page, err := from.Export(t.Context(), *at)
		check(t, err)
		check(t, to.Import(t.Context(), page))
		*at, more = page.Next, page.More
	}
}

// Masters lead, restart and copy in any order. In the end, each has every request once.
func TestMastersAgree(t *testing.T) {
	for seed := range seeds.Each(t, 10) {
		dice := rand.New(rand.NewPCG(seed, 0))
		dirs := []string{t.TempDir(), t.TempDir(), t.TempDir()}
		stores := []*Store{NewStore(dirs[0]), NewStore(dirs[1]), NewStore(dirs[2])}
		var cursors [3][3]Cursor
		var sent uint64
		for range 60 {
			i, j := dice.IntN(3), dice.IntN(3)
			switch dice.IntN(5) {
			case 0:
				check(t, stores[i].Save(t.Context(), noon))
				stores[i], cursors[i] = NewStore(dirs[i]), [3]Cursor{}
			case 1, 2:
				copyAll(t, stores[j], stores[i], &cursors[i][j])
			default:
				stores[i].Add(object.Sample{Of: web, Time: noon.Add(time.Duration(j) * time.Minute), Requests: 1})
				sent++
			}
		}
		for i := range stores {
			for j := range stores {
				copyAll(t, stores[j], stores[i], &cursors[i][j])
			}
			expectRequests(t, stores[i], sent, Name{Ref: web})
		}
	}
}

func TestDamageAndExpiry(t *testing.T) {
	dir := t.TempDir()
	s, other := NewStore(dir), NewStore(filepath.Join(os.DevNull, "unwritable"))
	want := object.Sample{Time: noon, Requests: 1 << 40, Errors: 2, Abandoned: 7, Took: []uint64{3, 0, 4}, CPU: 5, Memory: 6 << 30}
	added := want
	added.Of = web
	s.Add(added)
	copyAll(t, s, other, &Cursor{})
	files, _ := filepath.Glob(dir + "/*")
	check(t, os.Truncate(files[0], 20))

	s = NewStore(dir)
	expectRequests(t, s, 0, Name{Ref: web})
	copyAll(t, other, s, &Cursor{})
	check(t, s.Save(t.Context(), noon.Add(Retention)))
	if got, _ := s.Query(t.Context(), []Name{{Ref: web}}, noon); !reflect.DeepEqual(got, []object.Sample{want}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
	check(t, s.Save(t.Context(), noon.Add(Retention+time.Minute)))
	if left, _ := os.ReadDir(dir); len(left) > 0 {
		t.Errorf("%v are left after a day", left)
	}
}

func TestLargeHistoryIsBoundedAndCopiedInPages(t *testing.T) {
	s, other := NewStore(""), NewStore("")
	named := func(i int) object.Ref { return object.Ref{Name: strconv.Itoa(i)} }
	for minute := range 10 {
		for i := range mostRows + 1 {
			s.Add(object.Sample{Of: named(i), Time: noon.Add(time.Duration(minute) * time.Minute), Requests: 1})
		}
	}
	copyAll(t, s, other, &Cursor{})
	expectRequests(t, other, 10, Name{Ref: named(mostRows - 1)})
	expectRequests(t, other, 0, Name{Ref: named(mostRows)})
}

func TestSamplesFindTheirWorkload(t *testing.T) {
	meta := func(kind object.Kind, name string) object.Meta {
		return object.Meta{Kind: kind, Namespace: "shop", Name: name, Stack: "shop"}
	}
	set := &object.ReplicaSet{Meta: meta(object.KindReplicaSet, "former-abc")}
	set.Owner = web
	db := &object.StatefulSet{Meta: meta(object.KindStatefulSet, "web-db")}
	db.Owner = object.Ref{Kind: "resource.postgres", Namespace: "shop", Name: "db"}
	agent := &object.DaemonSet{Meta: meta(object.KindDaemonSet, "agent")}
	deployment := &object.Deployment{Meta: meta(web.Kind, web.Name)}
	former := object.Ref{Kind: web.Kind, Namespace: "shop", Name: "former"}
	rename := &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: "shop-2", Stack: "shop"},
		Spec: object.RevisionSpec{Changes: []object.RevisionChange{{Ref: web, From: former}}}, Status: object.RevisionStatus{Ended: noon}}
	v := state.Load(1, []object.Object{deployment, set, db, agent, rename}).Snapshot()

	wrongClock := noon.Add(48 * time.Hour)
	report := &object.Report{Time: wrongClock, Statistics: &object.Statistics{Until: wrongClock}}
	for _, name := range []string{"former-abc", "web-gone", "web-db", "agent-node-a", "unknown"} {
		of := object.Ref{Kind: object.KindReplicaSet, Namespace: "shop", Name: name}
		report.Statistics.Samples = append(report.Statistics.Samples, object.Sample{Of: of, Time: wrongClock, Requests: 1})
	}
	c := NewCollector("")
	c.Receive(v, "n1", report, noon)
	c.Receive(v, "n1", report, noon) // the answer was lost
	c.Add(object.Sample{Of: former, Time: noon.Add(-time.Minute), Requests: 10})
	c.Add(object.Sample{Of: former, Time: noon.Add(time.Minute), Requests: 100}) // another workload has the name now
	for o, want := range map[object.Object]uint64{deployment: 12, db: 1, agent: 1} {
		expectRequests(t, c.Store, want, NamesOf(v, o)...)
	}
}
