package workload

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/logs"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

// JobCmd is `berth job`.
type JobCmd struct {
	Start JobRunCmd `cmd:"" name:"run" help:"Run a job now and follow it until it finishes."`
}

// JobRunCmd is `berth job run`.
type JobRunCmd struct {
	cli.NamespaceFlags
	Job    string            `arg:"" complete:"job" help:"Name of the job."`
	ID     string            `placeholder:"ID" help:"Name for this run. Repeating a name follows the existing run instead of starting a second one. Default: a generated name."`
	Env    map[string]string `mapsep:"none" placeholder:"NAME=VALUE" help:"Set an environment variable for this run. The job's pod must declare the variable."`
	Pull   bool              `help:"Resolve the job's image tags again, for this run and for later runs."`
	Detach bool              `short:"d" help:"Return immediately, without following the run."`
}

// Help returns the details for --help.
func (JobRunCmd) Help() string {
	return "The run starts after any current run has finished. If it fails, the exit code is that of the failed program, or 4 if there is none, such as after a node failure. " +
		"Ctrl-C does not stop the run. To stop it, delete its pod with berth delete."
}

// Run requests a run and follows it.
func (c *JobRunCmd) Run(s *cli.Session) error {
	ref, err := lookup.ParseRef(s, c.Job, c.NamespaceFlags, object.KindJob)
	if err != nil {
		return err
	}
	if ref.Kind != object.KindJob {
		return object.Errorf(object.CodeInvalid, ref, "is not a job")
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	hand := object.JobHand{ID: c.ID, Env: c.Env}
	if hand.ID == "" {
		hand.ID = time.Now().UTC().Format(time.RFC3339Nano)
	}
	pins, images, err := c.pins(s, cl, ref)
	if err != nil {
		return err
	}
	follower := &jobFollower{s: s, cl: cl, job: ref, id: hand.ID}
	if _, err := client.Update(s.Ctx, cl, ref, func(j *object.Job) error {
		follower.containers = j.Spec.Pod.Containers
		if len(pins) > 0 {
			j.Repin(pins)
		}
		return j.Ask(hand)
	}); err != nil {
		return lookup.WithNames(s, cl, ref, err)
	}
	if c.Pull {
		if err := planview.Repinned(s.Stdout, images, s.Style(s.Stdout)); err != nil {
			return err
		}
	}
	again := fmt.Sprintf("berth job run -n %s %s --id %s", ref.Namespace, ref.Name, display.ShellWord(hand.ID))
	if c.Detach {
		fmt.Fprintf(s.Stdout, "%s runs. Follow it with: %s\n", ref, again)
		return nil
	}
	run, last, err := follower.follow()
	if s.Ctx.Err() != nil {
		fmt.Fprintf(s.Stderr, "\nInterrupted. The run continues; follow it with: %s\n", again)
		return cli.ExitCode(cli.ExitError)
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stderr, "%s: %s\n", ref, phrase.RunResult(run))
	if run.Phase == object.JobSucceeded {
		return nil
	}
	if run.Message != "" {
		fmt.Fprintln(s.Stderr, run.Message)
	}
	for _, l := range last {
		fmt.Fprintln(s.Stderr, "  |", l)
	}
	if run.ExitCode != 0 {
		return cli.ExitCode(run.ExitCode)
	}
	return cli.ExitCode(cli.ExitFailed)
}

// pins resolves the images of the job again if --pull is given.
func (c *JobRunCmd) pins(s *cli.Session, cl *client.Client, ref object.Ref) (map[string]string, []object.PinnedImage, error) {
	if !c.Pull {
		return nil, nil, nil
	}
	job, err := client.Get[*object.Job](s.Ctx, cl, ref)
	if err != nil {
		return nil, nil, lookup.WithNames(s, cl, ref, err)
	}
	pins, images := lookup.Repin(s, cl, job, plan.PinAuto)
	return pins, images, nil
}

// jobFollower prints the logs of a run until it has ended.
type jobFollower struct {
	s   *cli.Session
	cl  *client.Client
	job object.Ref
	id  string

	containers []object.Container // the watched job has no template

	mu      sync.Mutex // guards the output
	newest  *object.Job
	run     object.JobRun
	begun   bool
	reading map[object.Ref]attempt
	printed map[object.Ref]string
	logs    errgroup.Group
}

// lateLog is how long logs may continue after the run has ended: the log of a lost node has no end.
const lateLog = 5 * time.Second

// follow returns the run when it has ended. If its log has not been printed, it also returns the
// last lines of the failed pod.
func (f *jobFollower) follow() (object.JobRun, []string, error) {
	f.reading, f.printed = map[object.Ref]attempt{}, map[object.Ref]string{}
	ctx, cancel := context.WithCancel(f.s.Ctx)
	defer cancel()
	m := client.Mirror{Keep: func(o object.Object) bool { return o.Ref() == f.job || o.Head().Owner == f.job }}
	watch := client.WatchOptions{Kinds: []object.Kind{object.KindJob, object.KindPod}, Namespace: f.job.Namespace, Rows: true}
	err := f.cl.WatchUntil(ctx, watch, &m, func([]object.WatchEvent) (bool, error) {
		job, ok := m.Objects[f.job].(*object.Job)
		if !ok {
			return false, object.Errorf(object.CodeNotFound, f.job, "was deleted while it ran")
		}
		f.newest = job
		if f.run, f.begun = job.Status.Find(object.HandRun(f.id)); !f.begun && job.Status.Phase == object.JobRunning {
			f.print(f.job, fmt.Sprintf("waiting for the end of run %d", job.Status.Number))
		}
		for _, o := range m.Objects {
			if p, ok := o.(*object.Pod); ok {
				f.printLog(ctx, p)
			}
		}
		return f.begun && f.run.Phase != object.JobRunning, nil
	})
	if err != nil {
		cancel()
		_ = f.logs.Wait()
		return f.run, nil, err
	}
	late := time.AfterFunc(lateLog, cancel)
	defer late.Stop()
	if f.logs.Wait() == nil && len(f.reading) > 0 || f.newest.Status.Number != f.run.Number {
		return f.run, nil, nil
	}
	return f.run, f.newest.Status.LastLog, nil
}

// print prints a line about an object, unless it repeats the previous one.
func (f *jobFollower) print(about object.Ref, text string) {
	if f.printed[about] == text {
		return
	}
	f.printed[about] = text
	f.mu.Lock()
	defer f.mu.Unlock()
	fmt.Fprintf(f.s.Stderr, "%s: %s\n", about.Name, text)
}

// attempt identifies one log of a pod. With retry_in_place, each restart has its own.
type attempt struct {
	created  uint64
	restarts int
}

func (f *jobFollower) attemptOf(p *object.Pod) attempt {
	first := slices.IndexFunc(f.containers, func(c object.Container) bool { return !c.Sidecar })
	for _, c := range p.Status.Containers {
		if first >= 0 && c.Name == f.containers[first].Name {
			return attempt{p.Created, c.Restarts}
		}
	}
	return attempt{created: p.Created}
}

// printLog starts to print the log of a pod that belongs to the run, when it has started.
func (f *jobFollower) printLog(ctx context.Context, p *object.Pod) {
	ofAnotherRun := p.CreatedAt.Before(f.run.Since) || !f.run.Ended.IsZero() && p.CreatedAt.After(f.run.Ended)
	switch {
	case !f.begun || ofAnotherRun || f.reading[p.Ref()] == f.attemptOf(p):
		return
	case p.Spec.Node == "" || !lookup.HasStarted(p, ""):
		if p.Status.Reason != "" && !p.Terminal() {
			f.print(p.Ref(), p.Status.Reason+": "+p.Status.Message)
		}
		return
	}
	f.reading[p.Ref()] = f.attemptOf(p)
	lead := ""
	if f.newest.Spec.Replicas > 1 {
		lead = p.Name + " | "
	}
	f.logs.Go(func() error {
		o := client.LogOptions{Follow: true, Tail: -1, Note: func(text string) {
			f.mu.Lock()
			defer f.mu.Unlock()
			fmt.Fprintf(f.s.Stderr, "%s: %s\n", p.Name, text)
		}}
		return f.copyWholeLog(ctx, p.Ref(), o, func(line []byte) {
			f.mu.Lock()
			defer f.mu.Unlock()
			if lead != "" && !strings.HasSuffix(string(line), "\n") {
				line = append(line, '\n')
			}
			fmt.Fprintf(display.Raw(f.s.Stdout), "%s%s", lead, logLine(f.s, line))
		})
	})
}

// copyWholeLog follows a log also through an outage of the masters, and says so if it cannot reach the end.
func (f *jobFollower) copyWholeLog(ctx context.Context, pod object.Ref, o client.LogOptions, emit func([]byte)) error {
	open := func(o client.LogOptions) (io.ReadCloser, error) { return f.cl.Logs(ctx, pod, o) }
	err := logs.Resume(ctx, open, o, func(l logs.Line) { emit(l.Text) })
	if object.IsCode(err, object.CodeInvalid) { // an older node has no times to resume from
		err = copyLog(ctx, f.cl, pod, o, emit)
	}
	if err != nil && f.s.Ctx.Err() == nil {
		o.Note(fmt.Sprintf("The output may be incomplete. To read it again: berth logs -n %s %s --replaced", pod.Namespace, pod.Name))
	}
	return err
}
