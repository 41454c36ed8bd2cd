package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/operator"
)

// member is a simulated member: its pod, and what PostgreSQL and start.sh do in it.
type member struct {
	pod     *object.Pod
	cut     time.Time // since when its node reaches neither the masters nor other nodes
	hangs   bool
	stuck   int       // seconds; after a minute its liveness probe has it restarted
	ended   time.Time // when the pod has to end, by a stop or by stop_when_cut_off
	up      bool
	standby bool
	waits   string // the standby that confirms its rows
	rows    []int
	source  *member // that it follows

	timeline int
	former   bool // it is a standby that has written, and follows no other
	outdated bool // it tries to copy the primary at its next start
}

// cluster is a simulated database with its masters and clients.
type cluster struct {
	t         *testing.T
	rand      *rand.Rand
	vars      postgres // as the masters have them
	history   string
	members   []*member
	created   uint64
	row       int
	confirmed []int
	quiet     bool // nothing fails any more
	takeovers int
	log       []string
}

func (c *cluster) note(format string, args ...any) {
	c.log = append(c.log, fmt.Sprint(time.Now().Format("04:05 "), fmt.Sprintf(format, args...)))
}

// start starts a pod for a member, with a new row of the masters' or the one that it had.
func (c *cluster) start(n int, again bool) {
	m := c.members[n]
	if !again {
		c.created++
		m.pod = &object.Pod{Meta: object.Meta{Name: fmt.Sprint("db-members-", n), Created: c.created, Owner: object.Ref{Kind: object.KindStatefulSet, Name: "db-members"}}}
		m.pod.Spec.Ordinal = n
	}
	m.pod.Status.Phase, m.pod.Status.Ready = object.PodRunning, false
	m.up, m.hangs, m.stuck, m.ended, m.source = false, false, 0, time.Time{}, nil
	c.note("member%d starts as pod %d", n, m.pod.Created)
}

// reaches reports whether one member's node reaches another's.
func reaches(a, b *member) bool { return a == b || a.cut.IsZero() && b.cut.IsZero() }

// run is what start.sh does until the server is up.
func (c *cluster) run(n int) {
	m := c.members[n]
	switch primary := c.members[c.vars.Primary]; {
	case m.hangs || m.up || !m.cut.IsZero():
		return
	case (m.rows == nil || m.outdated) && primary.up && !primary.hangs && !primary.standby && reaches(m, primary):
		m.rows, m.timeline, m.standby, m.former, m.waits = slices.Clip(primary.rows), primary.timeline, true, false, ""
	case m.rows == nil && n == c.vars.Primary && !c.vars.Created:
		c.fail("a new database takes the place of another one")
	case m.rows == nil:
		return
	case n != c.vars.Primary && !m.standby:
		m.standby, m.former = true, true
	}
	m.up, m.outdated, m.pod.Status.Ready = true, false, true
}

// recoverMasters turns the variables back. All members have stopped while there was no master.
func (c *cluster) recoverMasters(saved postgres) {
	c.vars, c.history = saved, c.history+"r"
	c.note("the masters are recovered with %+v", saved)
	for n := range c.members {
		c.start(n, false)
	}
}

// replicate sends the rows of a standby's source, if its own are the beginning of them.
func (c *cluster) replicate(m *member) {
	if !m.up || m.hangs || !m.standby || m.former {
		m.source = nil
		return
	}
	if s := m.source; s == nil || !s.up || !reaches(m, s) {
		m.source = c.members[c.vars.Primary] // the service leads there
	}
	s := m.source
	last := len(m.rows) - 1
	if s == m || !s.up || s.hangs || !reaches(m, s) || s.timeline < m.timeline || last >= 0 && (last >= len(s.rows) || m.rows[last] != s.rows[last]) {
		m.source = nil
		return
	}
	most := len(s.rows)
	if c.rand.IntN(3) == 0 { // it is behind
		most = len(m.rows) + c.rand.IntN(most-len(m.rows)+1)
	}
	if m.rows = s.rows[:most:most]; most == len(s.rows) {
		m.timeline = s.timeline
	}
}

// confirms reports whether the standby that a primary waits for has its last row.
func (c *cluster) confirms(m *member) bool {
	return m.waits == "" || slices.ContainsFunc(c.members, func(s *member) bool {
		return s.source == m && m.waits == c.name(s) && len(s.rows) == len(m.rows)
	})
}

// second is what happens in one: failures, the work of nodes and masters, and a client that writes
// to each server that lets it.
func (c *cluster) second() {
	time.Sleep(time.Second)
	if n := c.rand.IntN(len(c.members)); !c.quiet && c.rand.IntN(12) == 0 {
		switch m := c.members[n]; c.rand.IntN(4) {
		case 0:
			if m.cut.IsZero() {
				m.cut = time.Now()
				c.note("member%d is cut off", n)
			}
		case 1:
			m.hangs = true
			c.note("member%d hangs", n)
		case 2: // the container ends and starts again
			if m.cut.IsZero() && !m.pod.Spec.Stop {
				c.start(n, true)
			}
		case 3:
			c.stop(m)
		}
	}
	for n, m := range c.members {
		away := time.Duration(0)
		if !m.cut.IsZero() {
			away = time.Since(m.cut)
		}
		if away > 16*time.Second && m.ended.IsZero() {
			m.ended = time.Now().Add(c.grace(m))
		}
		if !m.ended.IsZero() && !time.Now().Before(m.ended) {
			m.up = false
		}
		if away > 30*time.Second && m.pod.Status.Phase != object.PodLost {
			m.pod.Status.Phase, m.pod.Status.Ready = object.PodLost, false
			c.note("member%d is lost", n)
		}
		if away > 0 && (c.quiet || c.rand.IntN(40) == 0) {
			m.cut, away = time.Time{}, 0
			c.note("member%d is back", n)
		}
		if m.hangs {
			m.stuck++
		}
		if away == 0 && (!m.ended.IsZero() && !time.Now().Before(m.ended) || m.ended.IsZero() && m.stuck > 60) {
			c.start(n, !m.pod.Spec.Stop)
		}
		c.run(n)
	}
	for range 2 {
		for _, m := range c.members {
			c.replicate(m)
		}
	}
	var writers []string
	for n, m := range c.members {
		if !m.up || m.standby {
			continue
		}
		writers = append(writers, name(n))
		if m.hangs {
			continue
		}
		c.row++
		m.rows = append(m.rows, c.row)
		for _, s := range c.members {
			if s.source == m {
				c.replicate(s)
			}
		}
		if c.confirms(m) {
			c.confirmed = append(c.confirmed, c.row)
		}
	}
	if len(writers) > 1 {
		c.fail("%v are primaries at the same time", writers)
	}
}

func (c *cluster) fail(format string, args ...any) {
	c.t.Helper()
	c.t.Fatalf(format+"\n%s", append(args, strings.Join(c.log[max(0, len(c.log)-25):], "\n"))...)
}

func (c *cluster) name(m *member) string { return name(slices.Index(c.members, m)) }

func (c *cluster) grace(m *member) time.Duration {
	if m.hangs {
		return 10 * time.Second
	}
	return time.Second
}

func (c *cluster) stop(m *member) {
	m.pod.Spec.Stop = true
	if m.cut.IsZero() && m.ended.IsZero() {
		m.ended = time.Now().Add(c.grace(m))
		c.note("%s is stopped", c.name(m))
	}
}

// exec answers as the server in a pod.
func (c *cluster) exec(_ context.Context, pod *object.Pod, command ...string) (string, error) {
	for range c.rand.IntN(3) {
		c.second()
	}
	i := slices.IndexFunc(c.members, func(m *member) bool { return pod != nil && m.pod.Created == pod.Created })
	if strings.HasPrefix(command[len(command)-1], "test ") {
		if i < 0 || c.members[i].rows != nil || !c.members[i].cut.IsZero() {
			return "", errors.New("it has data, or does not answer")
		}
		return "", nil
	}
	if i < 0 || !c.members[i].up || c.members[i].hangs || !c.members[i].cut.IsZero() {
		return "", errors.New("no answer")
	}
	m, query := c.members[i], command[len(command)-1]
	switch {
	case query == position:
		return fmt.Sprintf("%08d%016d|%.1s", m.timeline, len(m.rows), fmt.Sprint(m.standby)), nil
	case strings.Contains(query, "primary_conninfo"):
		return fmt.Sprint(m.former || !m.standby)[:1], nil
	case strings.Contains(query, "pg_is_in_recovery"):
		var following []string
		for _, s := range c.members {
			if s.source == m {
				state := "async"
				if m.waits == c.name(s) {
					state = "sync"
				}
				following = append(following, c.name(s)+" streaming "+state)
			}
		}
		return fmt.Sprintf("%.1s|%s|%s", fmt.Sprint(m.standby), m.waits, strings.Join(following, ",")), nil
	case strings.Contains(query, "pg_promote"):
		if m.standby {
			c.takeovers++
			m.timeline++
		}
		m.standby, m.former = false, false
		c.note("member%d takes over", i)
	case strings.Contains(query, "synchronous_standby_names"):
		m.waits = strings.Split(query, "'")[1]
		c.note("member%d waits for %q", i, m.waits)
	case strings.Contains(query, "emit_message"):
		if !c.confirms(m) {
			return "", errors.New("not confirmed")
		}
	case strings.Contains(query, "outdated"):
		m.outdated = true
		c.note("member%d gets a new copy", i)
	}
	return "", nil
}

// step calls reconcile as package operator does.
func (c *cluster) step() {
	vars := c.vars
	db := &operator.Instance[postgres]{Ref: object.Ref{Name: "db"}, Vars: vars, History: c.history, Exec: c.exec, Stop: func(_ context.Context, p *object.Pod) error {
		for _, m := range c.members {
			if m.pod.Created == p.Created {
				c.stop(m)
			}
		}
		return nil
	}}
	for _, m := range c.members {
		db.Pods = append(db.Pods, m.pod.Clone().(*object.Pod))
	}
	err := reconcile(c.t.Context(), db)
	if fmt.Sprint(db.Vars) != fmt.Sprint(c.vars) || err != nil {
		c.note("%+v %v", db.Vars, err)
	}
	if c.quiet || c.rand.IntN(10) > 0 { // else the operator has died, or lost its lease
		c.vars = db.Vars
	}
	for range max(1, int(db.RequeueAfter/time.Second)) {
		c.second()
	}
}

// TestNoRowIsLost lets members hang, end, be stopped and be cut off at any time, also in the middle of
// a step. Later, recoveries turn the variables back. There are never two primaries, and
// in the end the primary has every row that was confirmed.
func TestNoRowIsLost(t *testing.T) {
	slog.SetDefault(slog.New(slog.DiscardHandler))
	takeovers, rows := 0, 0
	for seed := range seeds.Each(t, 100) {
		synctest.Test(t, func(t *testing.T) {
			c := &cluster{t: t, rand: rand.New(rand.NewPCG(seed, 1)), vars: postgres{Replicas: 2 + int(seed%2), Synced: -1}}
			for n := range c.vars.Replicas {
				c.members = append(c.members, &member{})
				c.start(n, false)
			}
			c.members[0].rows = []int{}
			var saved []postgres
			for range 200 {
				c.step()
				saved = append(saved, c.vars)
			}
			for range 200 {
				if c.rand.IntN(50) == 0 {
					c.recoverMasters(saved[c.rand.IntN(len(saved))])
				}
				c.step()
			}
			c.quiet = true
			for range 100 {
				c.step()
			}
			primary := c.members[c.vars.Primary]
			if !c.vars.Ready || c.vars.Synced < 0 {
				c.fail("seed %d: the database does not recover: %+v", seed, c.vars)
			}
			for n, m := range c.members {
				if m != primary && m.source != primary {
					c.fail("seed %d: member%d does not follow", seed, n)
				}
			}
			for _, row := range c.confirmed {
				if _, found := slices.BinarySearch(primary.rows, row); !found {
					c.fail("seed %d: row %d is lost", seed, row)
				}
			}
			takeovers, rows = takeovers+c.takeovers, rows+len(c.confirmed)
		})
		if t.Failed() {
			return
		}
	}
	t.Logf("%d rows, %d takeovers", rows, takeovers)
	if seeds.Standard() && takeovers < 100 {
		t.Errorf("only %d replicas took over", takeovers)
	}
}
