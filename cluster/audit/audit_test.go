package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
)

// clock is one that a test sets.
type clock struct{ now time.Time }

func (c *clock) read() time.Time { return c.now }

func newLog(t testing.TB, size int64) (*Log, *clock) {
	t.Helper()
	c := &clock{time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)}
	return New(Config{Dir: t.TempDir(), Master: "m1", Size: size, Now: c.read}), c
}

// again is the log as the master's next process finds it.
func again(l *Log) *Log { return New(l.config) }

func read(l *Log, q object.AuditQuery) ([]*object.AuditEntry, []object.AuditGap) {
	r := l.Read(context.Background(), q, nil)
	found := slices.Collect(r.Entries())
	return found, r.Gaps()
}

func files(t *testing.T, l *Log) (all []byte, names []string) {
	t.Helper()
	names, err := filepath.Glob(filepath.Join(l.config.Dir, "*.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range names {
		b, err := os.ReadFile(n)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return all, names
}

// Whatever is recorded, the files stay within their size, the newest entries are kept, and
// reading says what has been removed.
func TestFilesStayWithinTheirSize(t *testing.T) {
	const size = 64 << 10
	l, now := newLog(t, size)
	for i := range 2000 {
		now.now = now.now.Add(time.Second)
		l.Add(object.AuditEntry{Who: "ann", Action: "apply", Result: object.AuditDone, Index: uint64(i + 1)})
		if i%7 == 0 {
			l.flush(false, true)
			if all, _ := files(t, l); len(all) > size {
				t.Fatalf("after %d entries the files have %d bytes, and may have %d", i, len(all), size)
			}
		}
	}
	found, gaps := read(l, object.AuditQuery{})
	if len(found) < 100 || found[len(found)-1].Index != 2000 {
		t.Fatalf("%d entries are left; the last: %+v", len(found), found[len(found)-1])
	}
	for i, e := range found {
		if want := uint64(2000 - len(found) + 1 + i); e.Index != want {
			t.Fatalf("entry %d has index %d, want %d", i, e.Index, want)
		}
	}
	if len(gaps) != 1 || gaps[0].Away || !strings.Contains(gaps[0].Reason, found[0].Time.Format(time.RFC3339)) {
		t.Errorf("the gap is reported as %+v; the first entry is of %s", gaps, found[0].Time)
	}
	if _, gaps := read(l, object.AuditQuery{Since: found[0].Time}); len(gaps) > 0 {
		t.Errorf("nothing is missing since the first entry, but: %+v", gaps)
	}
}

// A power cut can leave half a line at the end of a file. All before it is read, the next
// process writes on behind it, and the trail says so.
func TestTornLine(t *testing.T) {
	l, now := newLog(t, 0)
	for i := range 3 {
		l.Add(object.AuditEntry{Who: "ann", Action: "apply", Result: object.AuditDone, Index: uint64(i + 1)})
	}
	l.flush(false, true)
	whole, names := files(t, l)
	last := bytes.LastIndexByte(whole[:len(whole)-1], '\n') + 1
	for cut := last + 1; cut < len(whole); cut++ {
		if err := os.WriteFile(names[0], whole[:cut], 0o600); err != nil {
			t.Fatal(err)
		}
		now.now = now.now.Add(time.Second)
		next := again(l)
		next.Add(object.AuditEntry{Who: "ben", Action: "apply", Result: object.AuditDone, Index: 9})
		found, gaps := read(next, object.AuditQuery{})
		var got []string
		for _, e := range found {
			got = append(got, fmt.Sprintf("%s %s %d", e.Who, e.Action, e.Index))
		}
		slices.Sort(got) // the last two have the same time
		if want := []string{" audit 0", "ann apply 1", "ann apply 2", "ben apply 9"}; !slices.Equal(got, want) || len(gaps) > 0 {
			t.Fatalf("cut at byte %d of %d: %q, gaps %+v", cut, len(whole), got, gaps)
		}
	}
}

// What is damaged in the middle of a file is passed over and reported.
func TestDamagedLines(t *testing.T) {
	l, _ := newLog(t, 0)
	for i := range 5 {
		l.Add(object.AuditEntry{Who: "ann", Action: "apply", Result: object.AuditDone, Index: uint64(i + 1)})
	}
	l.flush(false, true)
	whole, names := files(t, l)
	lines := bytes.SplitAfter(whole, []byte("\n"))
	lines[1] = append(bytes.Repeat([]byte{0}, len(lines[1])-1), '\n')
	lines[3] = append(lines[3][:60:60], '\n')
	if err := os.WriteFile(names[0], bytes.Join(lines, nil), 0o600); err != nil {
		t.Fatal(err)
	}
	found, gaps := read(again(l), object.AuditQuery{})
	if len(found) != 3 || len(gaps) != 1 || !strings.Contains(gaps[0].Reason, "2 lines") {
		t.Errorf("%d entries, gaps %+v", len(found), gaps)
	}
}

// Thousands of refusals are a few lines with their number, and neither hide what another
// client is refused nor push out what was done.
func TestFlood(t *testing.T) {
	l, now := newLog(t, 64<<10)
	l.Add(object.AuditEntry{Who: "ann", Action: "apply", Result: object.AuditDone, Index: 1})
	scan := func(address string) {
		l.Add(object.AuditEntry{Action: "read", Result: object.AuditRefused, Code: object.CodeUnauthorized, Address: address})
	}
	const rounds, each = 100, 500
	for i := range rounds {
		for j := range each {
			scan("192.0.2.7")
			scan(fmt.Sprintf("198.51.100.%d", j%250))
		}
		if i == 50 {
			l.Add(object.AuditEntry{Who: "kim", Action: "delete", Result: object.AuditRefused, Code: object.CodeForbidden, Objects: []object.Ref{{Kind: object.KindSecret, Namespace: "pay", Name: "card"}}})
		}
		now.now = now.now.Add(10 * time.Second)
		l.flush(false, true)
	}
	found, _ := read(l, object.AuditQuery{Who: "kim"})
	if len(found) != 1 || found[0].Repeated != 0 {
		t.Errorf("what kim was refused: %+v", found)
	}
	if found, _ = read(l, object.AuditQuery{Who: "ann"}); len(found) != 1 {
		t.Errorf("what ann did is gone")
	}
	if all, _ := files(t, l); len(all) > 64<<10 {
		t.Errorf("the files have %d bytes", len(all))
	}
}

// No refusal is lost in the numbers: those that are written and those that are counted are
// as many as there were.
func TestFloodIsCounted(t *testing.T) {
	for seed := range seeds.Each(t, 12) {
		random := rand.New(rand.NewPCG(seed, 1))
		l, now := newLog(t, 0)
		clients, want := 1+random.IntN(2*maxKnownGroups), map[bool]int{}
		for range 5000 {
			e := object.AuditEntry{Action: "delete", Result: object.AuditRefused, Code: object.CodeForbidden, Address: fmt.Sprint(random.IntN(clients))}
			if random.IntN(2) == 0 {
				e.Who = fmt.Sprint("u", random.IntN(clients))
			}
			want[e.Who != ""]++
			l.Add(e)
			if random.IntN(200) == 0 {
				now.now = now.now.Add(time.Duration(random.IntN(100)) * time.Second)
				l.flush(false, false)
			}
		}
		got := 0
		found, _ := read(l, object.AuditQuery{Refused: true})
		for _, e := range found {
			if got += max(e.Repeated, 1); e.Repeated > 0 && (e.Since.IsZero() || e.Since.After(e.Time)) {
				t.Fatalf("seed %d: %+v", seed, e)
			}
		}
		if got != want[true]+want[false] {
			t.Errorf("seed %d: %d requests were refused, and the trail has %d", seed, want[true]+want[false], got)
		}
	}
}

// The objects of requests that are only counted are named as far as there is room.
func TestFloodNamesObjects(t *testing.T) {
	l, _ := newLog(t, 0)
	for i := range passedOfKnown + 30 {
		l.Add(object.AuditEntry{Who: "kim", Action: "read", Result: object.AuditRefused, Code: object.CodeForbidden, Objects: []object.Ref{{Kind: object.KindSecret, Namespace: "pay", Name: fmt.Sprint("s", i)}}})
	}
	found, _ := read(l, object.AuditQuery{})
	if last := found[len(found)-1]; len(found) != passedOfKnown+1 || last.Repeated != 30 || len(last.Objects) != floodObjects || last.Total != 30 || last.Objects[0].Name != fmt.Sprint("s", passedOfKnown) {
		t.Errorf("%d entries; the last: %+v", len(found), last)
	}
}

// A disk that takes nothing holds up no request; when it is back the trail says what is missing.
func TestDiskThatTakesNothing(t *testing.T) {
	l, _ := newLog(t, 64<<10)
	dir := l.config.Dir
	l.trails[done].dir = filepath.Join(dir, "file", "below") // no directory can be made there
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	const all = 1000
	for i := range all {
		l.Add(object.AuditEntry{Who: "ann", Action: "apply", Result: object.AuditDone, Index: uint64(i + 1)})
		if i%100 == 0 {
			l.flush(false, true)
		}
	}
	if s := l.Stats(); !s.Failing || s.Lost == 0 || s.Entries != all {
		t.Errorf("%+v", s)
	}
	l.trails[done].dir = dir
	l.flush(false, true)
	found, _ := read(l, object.AuditQuery{})
	s := l.Stats()
	if last := found[len(found)-1]; s.Failing || len(found) != all-int(s.Lost)+1 || last.Action != "audit" || !strings.HasPrefix(last.Detail, fmt.Sprint(s.Lost, " entries were lost")) {
		t.Errorf("%d entries, %+v; the last: %+v", len(found), s, last)
	}
}

// Queries find what a comparison of each entry finds, however the entries lie in files.
func TestQueries(t *testing.T) {
	pick := func(r *rand.Rand, list ...string) string { return list[r.IntN(len(list))] }
	for seed := range seeds.Each(t, 20) {
		random := rand.New(rand.NewPCG(seed, 2))
		l, now := newLog(t, 4<<20)
		var all []object.AuditEntry
		for range 400 {
			now.now = now.now.Add(time.Duration(random.IntN(3000)-500) * time.Millisecond) // clocks are set back, too
			e := object.AuditEntry{Who: pick(random, "ann", "kim", "token kim", "node/n1", ""), Action: pick(random, "apply", "exec", "token create"), Stack: pick(random, "", "web", "shop, web"),
				Result: pick(random, object.AuditDone, object.AuditDone, object.AuditRefused), Code: object.Code(fmt.Sprint(random.Uint64())), Message: `"<&` + "\x1b" + "é"}
			for range random.IntN(3) {
				r := object.Ref{Kind: object.Kind(pick(random, "deployment", "pod", "node")), Name: pick(random, "web", "n1", "ann")}
				if r.Kind != object.KindNode {
					r.Namespace = pick(random, "shop", "pay")
				}
				e.Objects = append(e.Objects, r)
			}
			l.Add(e)
			e.Time, e.Master = now.now.Truncate(time.Microsecond), "m1"
			all = append(all, e)
			if random.IntN(20) == 0 {
				l.flush(false, false)
			}
			if random.IntN(100) == 0 {
				l = again(l) // what waited is lost
				kept := contents(l)
				all = slices.DeleteFunc(all, func(e object.AuditEntry) bool { return !reflect.DeepEqual(kept[e.Code], e) })
			}
		}
		for range 40 {
			q := object.AuditQuery{Who: pick(random, "", "", "kim", "token kim", "n1", "unknown"), Action: pick(random, "", "", "exec"), Namespace: pick(random, "", "", "shop"), Refused: random.IntN(4) == 0, Limit: random.IntN(30)}
			q.Object, _ = object.ParseAuditObject(pick(random, "", "", "web", "deployment/web", "pod.web", "deployment/pay/web", "node/n1", "shop"))
			if random.IntN(2) == 0 {
				q.Since = all[random.IntN(len(all))].Time
			}
			if random.IntN(2) == 0 {
				q.Until = all[random.IntN(len(all))].Time
			}
			var want []string
			for _, e := range all {
				if naive(q, e) {
					want = append(want, string(e.Code))
				}
			}
			found, gaps := read(l, q)
			var got []string
			for _, e := range found {
				got = append(got, string(e.Code))
			}
			if len(gaps) > 0 {
				t.Fatalf("seed %d: gaps %+v", seed, gaps)
			}
			if q.Limit > 0 { // which of several is the newest is open where a clock was set back
				if len(got) != min(q.Limit, len(want)) || slices.ContainsFunc(got, func(x string) bool { return !slices.Contains(want, x) }) {
					t.Fatalf("seed %d, %+v: %d entries of %d", seed, q, len(got), len(want))
				}
				continue
			}
			slices.Sort(want)
			slices.Sort(got)
			if !slices.Equal(got, want) {
				t.Fatalf("seed %d, %+v: %d entries, want %d", seed, q, len(got), len(want))
			}
		}
	}
}

// contents returns all entries of a log's files by their codes, without reading by it.
func contents(l *Log) map[object.Code]object.AuditEntry {
	out := map[object.Code]object.AuditEntry{}
	names, _ := filepath.Glob(filepath.Join(l.config.Dir, "*.jsonl"))
	for _, n := range names {
		b, _ := os.ReadFile(n)
		for line := range bytes.Lines(b) {
			var e object.AuditEntry
			if json.Unmarshal(line, &e) == nil {
				out[e.Code] = e
			}
		}
	}
	return out
}

// naive says in other words what a query selects.
func naive(q object.AuditQuery, e object.AuditEntry) bool {
	switch {
	case !q.Since.IsZero() && e.Time.Before(q.Since), !q.Until.IsZero() && !e.Time.Before(q.Until):
		return false
	case q.Action != "" && q.Action != e.Action, q.Refused && e.Result != object.AuditRefused:
		return false
	case q.Who != "" && !slices.Contains([]string{q.Who, "token " + q.Who, "node/" + q.Who, "master/" + q.Who}, e.Who):
		return false
	}
	want := q.Object
	if want.Name == "" && q.Namespace == "" {
		return true
	}
	if want.Kind == "" && q.Namespace == "" && (e.Stack == want.Name || strings.HasPrefix(e.Stack, want.Name+", ") || strings.HasSuffix(e.Stack, ", "+want.Name)) {
		return true
	}
	for _, r := range e.Objects {
		if (want.Name == "" || r.Name == want.Name) && (want.Kind == "" || r.Kind == want.Kind) && (want.Namespace == "" || r.Namespace == want.Namespace) && (q.Namespace == "" || r.Namespace == q.Namespace) {
			return true
		}
	}
	return false
}

// Entries of one master are in the order in which they were written.
func TestOrder(t *testing.T) {
	l, now := newLog(t, 1<<20)
	for i := range 500 {
		now.now = now.now.Add(time.Millisecond)
		l.Add(object.AuditEntry{Who: "ann", Action: "apply", Result: []string{object.AuditDone, object.AuditRefused}[i%2], Code: object.Code(fmt.Sprint(i))})
		if i%50 == 0 {
			l.flush(false, false)
		}
	}
	for _, limit := range []int{0, 7, 200} {
		found, _ := read(l, object.AuditQuery{Limit: limit})
		if !slices.IsSortedFunc(found, func(a, b *object.AuditEntry) int { return a.Time.Compare(b.Time) }) || found[len(found)-1].Code != "499" {
			t.Errorf("limit %d: out of order, or without the newest", limit)
		}
	}
}

// BenchmarkAdd is what a request waits for.
func BenchmarkAdd(b *testing.B) {
	l, _ := newLog(b, 0)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() { defer close(ended); l.Run(ctx) }()
	e := object.AuditEntry{Who: "ann", Role: object.RoleAdmin, Action: "apply", Result: object.AuditDone, Index: 7, Stack: "shop", Revision: 3, Address: "192.0.2.7", Route: "POST /v1/apply",
		Certificate: "5aa7648fb73110334704f7031b6dc3aa", Objects: []object.Ref{{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}, {Kind: object.KindService, Namespace: "shop", Name: "web"}}}
	for b.Loop() {
		l.Add(e)
	}
	cancel()
	<-ended
}

// BenchmarkRead searches 64 MiB of entries for those of one person.
func BenchmarkRead(b *testing.B) {
	l, now := newLog(b, 0)
	for i := range 160_000 {
		now.now = now.now.Add(time.Second)
		l.Add(object.AuditEntry{Who: fmt.Sprint("u", i%1000), Role: object.RoleAdmin, Action: "apply", Result: object.AuditDone, Index: 7, Stack: "shop", Revision: 3, Address: "192.0.2.7", Route: "POST /v1/apply",
			Certificate: "5aa7648fb73110334704f7031b6dc3aa", Objects: []object.Ref{{Kind: object.KindDeployment, Namespace: "shop", Name: "web"}}})
		if i%5000 == 0 {
			l.flush(false, false)
		}
	}
	for b.Loop() {
		if found, _ := read(l, object.AuditQuery{Who: "u7"}); len(found) != 160 {
			b.Fatal(len(found))
		}
	}
}
