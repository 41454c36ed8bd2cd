//go:build linux

package clusters

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/vishvananda/netns"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestOperatorDrill has the operator of examples/operator replace a primary that fails while clients on all
// nodes write. By default it cuts the link of the primary's node, whose own clients still reach it.
// With FAILOVERS=20 it does so and everything else that can happen to a primary, 20 times in all.
// There are never two primaries, and no confirmed row is lost. With FAILOVERS, another member must write within 40 s.
//
//tier:drill 1m30s
func TestOperatorDrill(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the image is made of Debian's packages")
	}
	if cap(busy) > 1 {
		t.Parallel() // it mostly waits for the timers of the operator, so it runs beside the busy clusters
	}
	c := startReal(t, "bo", "10.233.12.0/24", "10.251.0.0/16", "--services", "10.252.0.0/16", "--masters", "1", "--nodes", "3")
	c.env = append(c.env, "BERTH_NAMESPACE=databases")
	c.debian("shop/postgres:1", "-user", "999:999", "-signal", "SIGINT", "postgresql")
	program, archive := c.build("", "./examples/operator"), filepath.Join(t.TempDir(), "operator.tar")
	c.must(0, "image", "pack", program, "--tag", "examples/operator:1", "--out", archive)
	c.must(0, "image", "import", archive)
	c.must(0, "-C", e2e.Root+"/examples/operator", "apply", "-auto-approve", "-var", "image=shop/postgres:1")

	w := newWitnesses(c)
	w.start()
	kinds, failures := []string{"cut off"}, 1
	if s := os.Getenv("FAILOVERS"); s != "" {
		var err error
		if failures, err = strconv.Atoi(s); err != nil {
			t.Fatal(err)
		}
		kinds = append(kinds, "without power", "hanging", "killed", "deleted")
	}
	for i := range failures {
		w.canFail()
		pod := fmt.Sprint("db-members-", w.primary())
		home, how := c.home(pod), kinds[i%len(kinds)]
		repair := c.fail(pod, home, how)
		began := time.Now()
		var first answer
		c.eventually("rows are confirmed again", func() (string, bool) {
			var ok bool
			first, ok = w.after(began)
			return pod + " was " + how, ok
		})
		took := first.received.Sub(began)
		t.Logf("%2d. %s on %s, %-13s: rows are confirmed after %4.1fs, by member %s", i+1, pod, home, how, took.Seconds(), w.primary())
		if took > 40*time.Second && os.Getenv("FAILOVERS") != "" {
			t.Errorf("that is too long")
		}
		repair()
	}
	w.canFail() // the last primary has returned as a replica
	w.check()
}

// fail lets a member fail in a way. The returned function repairs its node.
func (c *realCluster) fail(pod, home, how string) (repair func()) {
	c.t.Helper()
	signal := func(s syscall.Signal) {
		for _, pid := range c.processes(pod) {
			if err := syscall.Kill(pid, s); err != nil && s != syscall.SIGKILL { // the first one takes the others along
				c.t.Error(err)
			}
		}
	}
	link := func(state string) {
		if b, err := exec.Command("ip", "link", "set", c.name+"-"+home, state).CombinedOutput(); err != nil {
			c.t.Fatalf("%v: %s", err, b)
		}
	}
	switch how {
	case "killed":
		signal(syscall.SIGKILL)
	case "hanging":
		signal(syscall.SIGSTOP)
	case "deleted":
		c.must(0, "delete", "pod/"+pod)
	case "without power":
		c.must(0, c.dev("stop", home, "--kill")...)
		return func() { c.must(0, c.dev("start", home)...) }
	case "cut off":
		link("down")
		return func() { link("up") }
	}
	return func() {}
}

// processes returns the processes of a pod's container.
func (c *realCluster) processes(pod string) []int {
	c.t.Helper()
	p, err := c.pod(pod)
	if err != nil || len(p.Status.Containers) == 0 || p.Status.Containers[0].ID == "" {
		c.t.Fatalf("%s has no container: %v", pod, err)
	}
	var out []int
	files, _ := filepath.Glob("/proc/[0-9]*/cgroup")
	for _, f := range files {
		if b, _ := os.ReadFile(f); strings.Contains(string(b), "/"+p.Status.Containers[0].ID+"\n") {
			pid, _ := strconv.Atoi(strings.Split(f, "/")[2])
			out = append(out, pid)
		}
	}
	return out
}

// witnesses write to a database from every node, through its service, as the pods there would, and
// ask each member that runs beside them whether it is a primary.
type witnesses struct {
	c        *realCluster
	service  string // address of the database
	role     string // and its database, if it is not postgres
	password string // if it is not the default of the examples
	stop     context.CancelFunc
	done     sync.WaitGroup

	mu      sync.Mutex
	members map[string]string // addresses by node, as last known
	answers []answer
}

// answer is one of a primary.
type answer struct {
	sent, received time.Time
	timeline       int64 // it grows with each new primary
	node           string
	row            string // that it has confirmed; "" if it was only asked
}

func newWitnesses(c *realCluster) *witnesses {
	w := &witnesses{c: c, members: map[string]string{}}
	for _, s := range get[object.Service](c, "service/db") {
		w.service = s.Spec.Address
	}
	return w
}

func (w *witnesses) start() {
	w.c.eventually("there is a table", func() (string, bool) {
		conn, err := w.connect(w.c.t.Context(), "n1", w.service)
		if err == nil {
			_, err = conn.Exec(w.c.t.Context(), `CREATE TABLE IF NOT EXISTS orders (id text PRIMARY KEY)`)
			_ = conn.Close(w.c.t.Context())
		}
		return fmt.Sprint(err), err == nil
	})
	var ctx context.Context
	ctx, w.stop = context.WithCancel(w.c.t.Context())
	w.c.t.Cleanup(w.done.Wait)
	w.c.t.Cleanup(w.stop)
	for _, node := range []string{"n1", "n2", "n3"} {
		w.done.Go(func() { w.write(ctx, node) })
		w.done.Go(func() { w.ask(ctx, node) })
	}
}

// primary returns the index of the member that writes.
func (w *witnesses) primary() string {
	w.c.t.Helper()
	for _, m := range get[object.ConfigMap](w.c, "config_map/db-files") {
		return m.Spec.Data["primary"]
	}
	return ""
}

// canFail waits until a replica can take over, by the operator's logs and by the primary, for as long as
// the operator needs to notice that it cannot.
func (w *witnesses) canFail() {
	w.c.t.Helper()
	var since time.Time
	w.c.eventually("a replica can take over", func() (string, bool) {
		seen, ok := w.replica()
		switch {
		case !ok:
			since = time.Time{}
		case since.IsZero():
			since = time.Now()
		}
		return seen, ok && time.Since(since) > 5*time.Second
	})
	for i := range 2 {
		if p, err := w.c.pod(fmt.Sprint("db-members-", i)); err == nil {
			w.mu.Lock()
			w.members[p.Spec.Node] = p.Status.Address
			w.mu.Unlock()
		}
	}
}

// replica reports whether a replica can take over.
func (w *witnesses) replica() (seen string, ok bool) {
	var last, at string // logs are lost with their pods, so the time counts
	for line := range strings.Lines(w.c.run("logs", "deployment/operator", "--tail", "1000").stdout) {
		if _, text, _ := strings.Cut(line, " | "); strings.Contains(text, " INFO ") && strings.Contains(text, " over ") && text[:len("2006/01/02 15:04:05")] >= at {
			last, at = text, text[:len("2006/01/02 15:04:05")]
		}
	}
	if !strings.Contains(last, "a replica can take over") {
		return last, false
	}
	ctx, cancel := context.WithTimeout(w.c.t.Context(), 3*time.Second)
	defer cancel()
	conn, err := w.connect(ctx, "n1", w.service)
	if err != nil {
		return err.Error(), false
	}
	defer conn.Close(ctx)
	var state string
	err = conn.QueryRow(ctx, `SELECT sync_state FROM pg_stat_replication`).Scan(&state)
	return fmt.Sprint(last, state, err), err == nil && state == "sync"
}

// connect opens a connection as a program on a node.
func (w *witnesses) connect(ctx context.Context, node, address string) (*pgx.Conn, error) {
	config, err := pgx.ParseConfig("postgres://postgres:twelve%20knots@" + address + ":5432/postgres?sslmode=disable&connect_timeout=2")
	if err != nil {
		return nil, err
	}
	config.User = cmp.Or(w.role, config.User)
	config.Database = config.User
	config.Password = cmp.Or(w.password, config.Password)
	config.DialFunc = func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		done := make(chan struct{})
		go func() {
			defer close(done)
			runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
			var ns netns.NsHandle
			if ns, err = netns.GetFromName(w.c.name + "-" + node); err != nil {
				return
			}
			defer ns.Close()
			if err = netns.Set(ns); err == nil {
				conn, err = new(net.Dialer).DialContext(ctx, network, address)
			}
		}()
		<-done
		return conn, err
	}
	return pgx.ConnectConfig(ctx, config)
}

// timeline is an expression that only a primary can evaluate.
const timeline = `('x' || substr(pg_walfile_name(pg_current_wal_insert_lsn()), 1, 8))::bit(32)::bigint`

// write adds rows through the service.
func (w *witnesses) write(ctx context.Context, node string) {
	var conn *pgx.Conn
	for n := 0; ctx.Err() == nil; n++ {
		try, cancel := context.WithTimeout(ctx, 3*time.Second)
		a, err := answer{sent: time.Now(), node: node, row: fmt.Sprint(node, "-", n)}, error(nil)
		if conn == nil {
			conn, err = w.connect(try, node, w.service)
		}
		if err == nil {
			err = conn.QueryRow(try, `INSERT INTO orders VALUES ($1) RETURNING `+timeline, a.row).Scan(&a.timeline)
		}
		if err == nil {
			w.add(a)
		} else if conn != nil {
			_ = conn.Close(try)
			conn = nil
		}
		cancel()
		delay(ctx, 20*time.Millisecond)
	}
	if conn != nil {
		_ = conn.Close(context.Background())
	}
}

// ask asks the member on a node whether it is a primary.
func (w *witnesses) ask(ctx context.Context, node string) {
	for ; ctx.Err() == nil; delay(ctx, 200*time.Millisecond) {
		w.mu.Lock()
		address := w.members[node]
		w.mu.Unlock()
		if address == "" {
			continue
		}
		try, cancel := context.WithTimeout(ctx, 3*time.Second)
		a := answer{sent: time.Now(), node: node}
		if conn, err := w.connect(try, node, address); err == nil {
			if conn.QueryRow(try, `SELECT `+timeline+` WHERE NOT pg_is_in_recovery()`).Scan(&a.timeline) == nil {
				w.add(a)
			}
			_ = conn.Close(try)
		}
		cancel()
	}
}

func delay(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

func (w *witnesses) add(a answer) {
	a.received = time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.answers = append(w.answers, a)
}

// after returns the first row that was sent after a time and confirmed.
func (w *witnesses) after(t time.Time) (answer, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := slices.IndexFunc(w.answers, func(a answer) bool { return a.row != "" && a.sent.After(t) })
	if i < 0 {
		return answer{}, false
	}
	return w.answers[i], true
}

// check ends the writes. It fails the test if a former primary has answered after its successor, or if
// a confirmed row is lost.
func (w *witnesses) check() {
	t := w.c.t
	w.stop()
	w.done.Wait()
	newest, confirmed := answer{}, 0
	received := w.answers // in this order
	for _, a := range slices.SortedFunc(slices.Values(w.answers), func(a, b answer) int { return a.sent.Compare(b.sent) }) {
		for ; received[0].received.Before(a.sent); received = received[1:] {
			if received[0].timeline > newest.timeline {
				newest = received[0]
			}
		}
		if a.timeline < newest.timeline {
			t.Fatalf("two primaries: %+v, and then %+v", newest, a)
		}
	}
	conn, err := w.connect(t.Context(), "n1", w.service)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close(t.Context())
	rows, _ := conn.Query(t.Context(), `SELECT id FROM orders`)
	list, err := pgx.CollectRows(rows, pgx.RowTo[string])
	if err != nil {
		t.Fatal(err)
	}
	slices.Sort(list)
	for _, a := range w.answers {
		if a.row == "" {
			continue
		}
		confirmed++
		if _, found := slices.BinarySearch(list, a.row); !found {
			t.Errorf("lost: %+v", a)
		}
	}
	t.Logf("%d rows were confirmed", confirmed)
	if confirmed < 100 {
		t.Error("that is too little to say anything")
	}
}
