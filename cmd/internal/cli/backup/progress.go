package backup

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// progress prints a line to standard error for each step of a long operation. On a terminal it updates the line
// with the amount that has been transferred; elsewhere it repeats the line at intervals.
type progress struct {
	s *cli.Session

	mu      sync.Mutex
	text    string
	printed time.Time
	drawn   []int
}

// step starts a step, unless it is the current one or the text is empty.
func (p *progress) step(text string) { p.transfer(text, nil) }

// transfer is like step, and also shows how far the step has come if that is known.
func (p *progress) transfer(text string, t *object.Transfer) {
	const interval = 10 * time.Second
	p.mu.Lock()
	defer p.mu.Unlock()
	same, terminal := text == p.text, cli.IsTerminal(p.s.Stderr)
	if text == "" || same && (t == nil || !terminal && time.Since(p.printed) < interval) {
		return
	}
	line := text + "..."
	if t != nil && t.Total > 0 {
		line += fmt.Sprintf(" %s of %s (%d%%)", t.Done.Human(), t.Total.Human(), 100*t.Done/t.Total)
	} else if t != nil {
		line += " " + t.Done.Human()
	}
	if p.text, p.printed = text, time.Now(); !terminal {
		fmt.Fprintln(p.s.Stderr, line)
		return
	}
	if !same {
		p.drawn = nil
	}
	p.drawn = display.NewPrinter(p.s.Stderr, p.s.Style(p.s.Stderr)).Redraw(p.drawn, []string{line})
}

// volumeWatch shows the progress of the volume that a run is saving.
type volumeWatch struct {
	s        *cli.Session
	cl       *client.Client
	progress *progress

	volume   object.Ref
	cancel   context.CancelFunc
	watching sync.WaitGroup
}

func (w *volumeWatch) follow(run *object.BackupRun) {
	volume := run.Volume
	if run.Step != object.BackupVolumes && run.Step != object.BackupTrial || run.Waits != "" {
		volume = object.Ref{}
	}
	if volume == w.volume {
		return
	}
	w.stop()
	if w.volume = volume; volume.IsZero() {
		return
	}
	text := "Saving volume " + volume.Namespace + "/" + volume.Name
	if run.Verify {
		text = "Making a trial restore of volume " + volume.Namespace + "/" + volume.Name
	}
	w.progress.step(text)
	ctx, cancel := context.WithCancel(w.s.Ctx)
	w.cancel = cancel
	w.watching.Go(func() {
		// An error only means that no amounts are shown: the user may have no right to read the volume.
		_, _ = w.cl.WaitFor(ctx, volume, func(o object.Object) (bool, error) {
			x, ok := o.(*object.PersistentVolume)
			if !ok || x.Spec.Task == nil || x.Spec.Task.Backup == nil || x.Status.Data.Done == x.Spec.Task.ID {
				return false, nil
			}
			if task := x.Spec.Task; task.Granted && task.NeedsRest() {
				w.progress.transfer(text+" while nothing writes it", x.Status.Data.Progress)
			} else {
				w.progress.transfer(text, x.Status.Data.Progress)
			}
			return false, nil
		})
	})
}

func (w *volumeWatch) stop() {
	if w.cancel != nil {
		w.cancel()
	}
	w.watching.Wait()
}
