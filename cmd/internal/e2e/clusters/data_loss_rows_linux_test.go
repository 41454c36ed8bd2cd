package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/berthdev/berth/cluster/object"
)

// rowText matches the rows of a rowWriter, also in the files of PostgreSQL.
var rowText = regexp.MustCompile(`drill-row-\d{7}`)

// rowWriter adds rows to any member that accepts them, and records those that are confirmed.
type rowWriter struct {
	c    *lossDrill
	stop func()
	sent int

	mu   sync.Mutex
	rows []string
	last object.Pod // that has confirmed a row
}

func startRowWriter(c *lossDrill) *rowWriter {
	ctx, cancel := context.WithCancel(c.t.Context())
	var done sync.WaitGroup
	w := &rowWriter{c: c, stop: func() { cancel(); done.Wait() }}
	c.t.Cleanup(w.stop)
	done.Go(func() {
		for ; ctx.Err() == nil; delay(ctx, time.Second) {
			for _, p := range c.members() {
				w.writeTo(ctx, p)
			}
		}
	})
	return w
}

// writeTo adds rows until one fails.
func (w *rowWriter) writeTo(ctx context.Context, p object.Pod) {
	conn, err := w.c.connectTo(ctx, p)
	if err != nil {
		return
	}
	defer conn.Close(ctx)
	for ; ctx.Err() == nil; delay(ctx, 50*time.Millisecond) {
		w.sent++
		row := fmt.Sprintf("drill-row-%07d", w.sent)
		try, cancel := context.WithTimeout(ctx, 5*time.Second)
		_, err := conn.Exec(try, "CREATE TABLE IF NOT EXISTS orders (id text); INSERT INTO orders VALUES ('"+row+"')")
		cancel()
		if err != nil {
			return
		}
		w.mu.Lock()
		w.rows, w.last = append(w.rows, row), p
		w.mu.Unlock()
	}
}

func (w *rowWriter) confirmed() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.rows)
}

func (w *rowWriter) primary() object.Pod {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.last
}

// members returns the pods of all stateful sets, or none if no master answers.
func (c *realCluster) members() []object.Pod {
	var page struct{ Items []object.Pod }
	json.Unmarshal([]byte(c.run("get", "pods", "-A", "--json").stdout), &page)
	return slices.DeleteFunc(page.Items, func(p object.Pod) bool { return p.Owner.Kind != object.KindStatefulSet })
}

// connectTo connects to PostgreSQL in a pod, from the pod's node.
func (d *lossDrill) connectTo(ctx context.Context, p object.Pod) (*pgx.Conn, error) {
	if p.Status.Address == "" || !p.Status.Ready || p.Spec.Stop {
		return nil, fmt.Errorf("%s is not ready: %s %s", p.Name, p.Status.Reason, p.Status.Message)
	}
	return (&witnesses{c: d.realCluster, role: d.example.role, password: d.example.password}).connect(ctx, p.Spec.Node, p.Status.Address)
}

// rowsOf returns the sorted rows of a member.
func (d *lossDrill) rowsOf(p object.Pod) ([]string, error) {
	ctx, cancel := context.WithTimeout(d.t.Context(), 20*time.Second)
	defer cancel()
	conn, err := d.connectTo(ctx, p)
	if err != nil {
		return nil, err
	}
	defer conn.Close(ctx)
	rows, _ := conn.Query(ctx, "SELECT id FROM orders ORDER BY id")
	return pgx.CollectRows(rows, pgx.RowTo[string])
}

func (d *lossDrill) awaitReplication() {
	d.t.Helper()
	confirmed := len(d.client.confirmed())
	d.eventually("new rows reach all members", func() (string, bool) {
		delay(d.t.Context(), time.Second)
		return d.replicatesAfter(confirmed)
	})
}

// replicatesAfter reports whether rows beyond a number have reached all members, and an operator would let the replica take over.
func (d *lossDrill) replicatesAfter(earlier int) (seen string, replicates bool) {
	next := earlier + 20
	confirmed, members := d.client.confirmed(), d.members()
	if len(confirmed) <= next || len(members) != d.example.members {
		return fmt.Sprintf("%d of %d rows, and %d members", len(confirmed), next, len(members)), false
	}
	for _, p := range members {
		if rows, err := d.rowsOf(p); !slices.Contains(rows, confirmed[max(next, len(confirmed)-20)]) {
			return fmt.Sprintf("%s has %d rows: %v", p.Name, len(rows), err), false
		}
	}
	if d.example.name != "operator" {
		return "", true
	}
	vars := get[object.Instance](d.realCluster, "postgres", "-A")[0].Spec.Controlled
	return fmt.Sprint(vars), vars["ready"] == "true" && vars["synced"] != "" && vars["synced"] != "-1"
}

// noteSurvivors searches the remaining disks and all backups for confirmed rows, without the help of Berth.
func (d *lossDrill) noteSurvivors() {
	confirmed, found := d.client.confirmed(), map[string]bool{}
	search := func(data []byte) {
		for _, row := range rowText.FindAll(data, -1) {
			found[string(row)] = true
		}
	}
	for _, node := range drillNodes {
		filepath.WalkDir(filepath.Join(d.dir, node, "agent", "data"), func(path string, e fs.DirEntry, err error) error {
			if err == nil && e.Type().IsRegular() {
				data, _ := os.ReadFile(path) // a running server may have deleted it
				search(data)
			}
			return nil
		})
	}
	onDisks := len(found)
	hasSurvivor := d.example.members > 1 && len(d.gone) < len(drillNodes)
	if onDisks == 0 && hasSurvivor {
		d.t.Fatal("a member has survived, but no disk has a row")
	}
	repositories, _ := filepath.Glob(filepath.Join(d.stores, "*", "volumes"))
	for _, repository := range repositories {
		snapshots, _ := os.ReadDir(filepath.Join(repository, "snapshots"))
		for _, s := range snapshots {
			dump := exec.Command("restic", "--repo", repository, "--no-lock", "--no-cache", "dump", s.Name(), "/")
			dump.Env = append(os.Environ(), "RESTIC_PASSWORD="+drillPassphrase)
			data, err := dump.Output()
			d.ok(err)
			search(data)
		}
	}
	d.lastLoss = len(confirmed)
	d.survived = slices.DeleteFunc(confirmed, func(row string) bool { return !found[row] })
	d.t.Logf("%d of %d confirmed rows have survived; the disks have %d rows", len(d.survived), d.lastLoss, onDisks)
	if len(d.survived) == 0 {
		d.t.Fatal("no row has survived, so the drill would prove nothing")
	}
}

// checkRows fails if a member lacks a row that has survived the last loss, or that was confirmed after it.
// It also fails if the members are on one node.
func (d *lossDrill) checkRows() {
	d.t.Helper()
	want := slices.Concat(d.survived, d.client.confirmed()[d.lastLoss:])
	d.awaitReplication()
	d.eventually("all members answer", func() (string, bool) {
		members := d.members()
		for _, p := range members {
			rows, err := d.rowsOf(p)
			if err != nil {
				return err.Error(), false
			}
			if missing := slices.DeleteFunc(slices.Clone(want), func(row string) bool { _, ok := slices.BinarySearch(rows, row); return ok }); len(missing) > 0 {
				d.t.Fatalf("%s lacks %d of %d rows, from %s to %s", p.Name, len(missing), len(want), missing[0], missing[len(missing)-1])
			}
		}
		if len(members) == 2 && members[0].Spec.Node == members[1].Spec.Node {
			d.t.Fatalf("both members are on %s", members[0].Spec.Node)
		}
		return fmt.Sprint(len(members), " members"), len(members) == d.example.members
	})
}

// checkEqual stops the client, and waits until all members have the same rows.
func (d *lossDrill) checkEqual() {
	d.t.Helper()
	d.client.stop()
	d.eventually("all members have the same rows", func() (string, bool) {
		var all [][]string
		for _, p := range d.members() {
			rows, err := d.rowsOf(p)
			if err != nil {
				return err.Error(), false
			}
			all = append(all, rows)
		}
		return "they differ", len(all) == d.example.members && slices.Equal(all[0], all[len(all)-1])
	})
}
