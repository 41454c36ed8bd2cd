package scale

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"sync"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// session is one run of the table.
type session struct {
	order
	round      int                   // of the current row
	placements map[trialID]placement // of the row place
}

// trialID distinguishes the trials of a row.
type trialID struct {
	berth string
	round int
}

// size returns a number of nodes, pods, blocks or clients for this run.
func (s *session) size(full int) int { return max(1, full/s.Divide) }

// window returns for how long a rate is measured in this run.
func (s *session) window(full time.Duration) time.Duration {
	return full / time.Duration(min(s.Divide, 10))
}

// limit returns a time limit for this run.
func (s *session) limit(d time.Duration) time.Duration {
	return time.Duration(float64(d) * s.Patience)
}

// measure runs a row in several rounds, so that the release and this build take turns, and returns the medians.
func (s *session) measure(ctx context.Context, r row) table.Row {
	rounds := make([]table.Row, s.Rounds)
	for s.round = range rounds {
		if rounds[s.round] = s.measureOnce(ctx, r); len(rounds[s.round].Errors) > 0 {
			return rounds[s.round]
		}
	}
	return table.Median(rounds)
}

// measureOnce runs a row for the release and for this build.
func (s *session) measureOnce(ctx context.Context, r row) table.Row {
	began, sheet := time.Now(), &sheet{}
	trials := []*trial{{session: s, sheet: sheet, row: r, berth: s.Build}}
	release := s.Release
	if r.newest {
		release = s.Newest
	}
	if release != "" && !r.buildOnly {
		trials = slices.Insert(trials, 0, &trial{session: s, sheet: sheet, row: r, berth: release, isRelease: true})
	}
	errs := make([]error, len(trials))
	var running sync.WaitGroup
	for i, t := range trials {
		running.Go(func() { errs[i] = t.run(ctx) })
		if !r.together {
			running.Wait()
		}
	}
	running.Wait()
	result := table.Row{Name: r.name, Title: r.title, Seconds: time.Since(began).Seconds(), Lines: sheet.lines}
	for i, t := range trials {
		if errs[i] == nil {
			continue
		}
		result.Errors = append(result.Errors, fmt.Sprintf("%s: %v", t.name(), errs[i]))
		for i := range result.Lines {
			if cell := t.cell(&result.Lines[i]); cell.State == "" {
				cell.State = table.Failed
			}
		}
	}
	return result
}

// figure describes a line of a row.
type figure struct {
	work, unit string
	goal       *table.Goal
}

func atMost(limit float64) *table.Goal  { return &table.Goal{Limit: limit} }
func atLeast(limit float64) *table.Goal { return &table.Goal{Limit: limit, Higher: true} }

// ofRelease and ofPeer return upper limits that are multiples of another figure of the same line.
func ofRelease(limit float64) *table.Goal { return &table.Goal{Limit: limit, Of: table.OfRelease} }
func ofPeer(limit float64) *table.Goal    { return &table.Goal{Limit: limit, Of: table.OfPeer} }

func measured(n float64) table.Value { return table.Value{State: table.Measured, Number: n} }

// sheet collects the lines of a row from its trials.
type sheet struct {
	mu    sync.Mutex
	lines []table.Line
}

func (s *sheet) edit(f figure, change func(*table.Line)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	i := slices.IndexFunc(s.lines, func(l table.Line) bool { return l.Work == f.work })
	if i < 0 {
		i, s.lines = len(s.lines), append(s.lines, table.Line{Work: f.work, Unit: f.unit, Goal: f.goal})
	}
	change(&s.lines[i])
}

// trial is the measurement of one row for one binary.
type trial struct {
	*session
	sheet     *sheet
	row       row
	berth     string
	isRelease bool
}

func (t *trial) name() string {
	if t.isRelease {
		return "the release"
	}
	return "this build"
}

func (t *trial) cell(l *table.Line) *table.Value {
	if t.isRelease {
		return &l.Release
	}
	return &l.Build
}

func (t *trial) run(ctx context.Context) error {
	limit := t.limit(cmp.Or(t.row.limit, trialLimit))
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the row has not ended within %s", limit))
	defer cancel()
	ctx, stop := lab.GuardMemory(ctx)
	defer stop()
	err := t.row.run(ctx, t)
	if cause := context.Cause(ctx); err != nil && !errors.Is(err, cause) {
		return errors.Join(cause, err)
	}
	return err
}

// put records a figure of the trial's binary.
func (t *trial) put(f figure, v table.Value) {
	t.sheet.edit(f, func(l *table.Line) { *t.cell(l) = v })
	t.progress(t.name(), f, v)
}

// progress prints a figure of a slow row before the row is complete.
func (t *trial) progress(program string, f figure, v table.Value) {
	if t.row.slow {
		fmt.Fprintf(os.Stderr, "%s, %s: %s: %s\n", t.row.name, program, f.work, v.Text(f.unit))
	}
}

// putPeer records a figure of a peer.
func (t *trial) putPeer(program string, f figure, v table.Value) {
	t.sheet.edit(f, func(l *table.Line) { l.PeerName, l.Peer = program, v })
	t.progress(program, f, v)
}

// measuresPeer reports whether this trial has to measure a peer as well, which is the task of this build's
// trial. If the program is not installed, it records that for the figures.
func (t *trial) measuresPeer(program string, figures ...figure) bool {
	if t.isRelease {
		return false
	}
	if _, err := exec.LookPath(program); err == nil {
		return true
	}
	for _, f := range figures {
		t.putPeer(program, f, table.Value{State: table.Skipped, Reason: "not installed"})
	}
	return false
}

// putGrowth records the time of some work at a small and at a large size, and their ratio.
func (t *trial) putGrowth(work, of string, sizes [2]int, cpu [2]table.Value, goal float64) {
	for i, n := range sizes {
		t.put(figure{work: fmt.Sprintf("%s, %s %s", work, table.Count(n), of), unit: "ms"}, cpu[i])
	}
	t.put(figure{work + ", ratio", "×", atMost(goal)}, table.Ratio(cpu[1], cpu[0]))
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func milliseconds(d time.Duration) float64 { return d.Seconds() * 1000 }
