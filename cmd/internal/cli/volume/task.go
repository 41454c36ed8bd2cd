package volume

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// volumeTask makes the node of a volume execute a task on its data, and waits for it.
type volumeTask struct {
	unusedArchive time.Time // see endOfUnusedArchive

	s       *cli.Session
	cl      *client.Client
	out     io.Writer
	timeout time.Duration

	allowOutage bool

	// file describes the file that the data comes from or goes to, if the snapshot is only needed for that.
	file string
	// source names where restored data comes from, if the name of its snapshot would mislead.
	source string
}

// copyRate is the assumed speed of a copy in bytes a second, if there is no earlier copy.
const copyRate = 100 << 20

// estimateCopy returns how long a copy of a volume takes, from the duration of the last one.
func estimateCopy(d *object.VolumeData) time.Duration {
	rate := float64(copyRate)
	if n := len(d.Snapshots); n > 0 && d.Took > 0 {
		last := slices.MaxFunc(d.Snapshots, func(a, b object.SnapshotOfData) int { return a.Time.Compare(b.Time) })
		if last.Size > 1<<20 {
			rate = float64(last.Size) / d.Took.D().Seconds()
		}
	}
	return max(time.Second, time.Duration(float64(d.Used)/rate*float64(time.Second)).Round(time.Second))
}

// disturbed reports whether a pod must not run during a task of a volume.
func disturbed(p *object.Pod, x *object.PersistentVolume, do string) bool {
	task := x.NewTask(do, "")
	return slices.ContainsFunc(p.Spec.Volumes, func(v object.PodVolume) bool { return v.Volume == x.Name && task.Disturbs(&v) })
}

// affectedPods returns the pods that must not run during a task: those to stop, and those to wait
// for, since they would not be started again.
func (t *volumeTask) affectedPods(x *object.PersistentVolume, do string) (stop, await []*object.Pod, err error) {
	pods, err := lookup.PodsByVolume(t.s, t.cl, x.Namespace)
	for _, p := range pods[x.Ref()] {
		switch {
		case !disturbed(p, x, do) || p.Spec.Node == "" || p.Over():
		case p.Owner.IsZero() || p.Owner.Kind == object.KindJob:
			await = append(await, p)
		default:
			stop = append(stop, p)
		}
	}
	return stop, await, err
}

func podNames(pods []*object.Pod) string {
	var out []string
	for _, p := range pods {
		out = append(out, p.Name)
	}
	return strings.Join(out, ", ")
}

// podsWithVerb returns the names of some pods, followed by the matching form of a verb.
func podsWithVerb(pods []*object.Pod, one, many string) string {
	if len(pods) == 1 {
		return pods[0].Name + " " + one
	}
	return podNames(pods) + " " + many
}

// age says how old data is.
func age(of time.Time) string {
	return "is from " + of.UTC().Format("2006-01-02 15:04 MST") + ", " + object.Duration(time.Since(of).Round(time.Second)).String() + " ago"
}

// approve prints which pods a task affects, and asks for approval.
func (t *volumeTask) approve(x *object.PersistentVolume, do, snapshot string, approved bool) error {
	if x.Spec.Node == "" {
		return object.Errorf(object.CodeInvalid, x.Ref(), "has no data yet: no pod has used it")
	}
	stop, await, err := t.affectedPods(x, do)
	if err != nil {
		return err
	}
	for _, p := range slices.Concat(stop, await) {
		if p.Holds() {
			return &object.Error{Code: object.CodeUnavailable, Ref: x.Ref(), Message: fmt.Sprintf("may still be written by %s on %s, which does not answer", p.Name, p.Spec.Node), Hint: "If that node is permanently off: " + object.GiveUpNode(p.Spec.Node, x.OnDisk() != "")}
		}
	}
	if n, err := lookup.ReadableNode(t.s, t.cl, x.Spec.Node); err == nil {
		if err := t.checkNode(x, n, stop); err != nil {
			return err
		}
	}
	if err := t.expectedRefusal(x, do, stop); err != nil {
		return err
	}
	question := fmt.Sprintf("Copy the data of %s?", x.Ref())
	if do == object.VolumeRestore {
		question = fmt.Sprintf("Replace the data of %s?", x.Ref())
	}
	var cost []string
	if i := slices.IndexFunc(x.Status.Data.Snapshots, func(y object.SnapshotOfData) bool { return y.Name == snapshot }); i >= 0 && do == object.VolumeRestore {
		y := x.Status.Data.Snapshots[i]
		cost = append(cost, fmt.Sprintf("The snapshot has %s, and %s.", y.Size.Human(), age(y.Time)))
	} else if do == object.VolumeRestore {
		cost = append(cost, t.file)
	}
	switch {
	case do == object.VolumeSnapshot && x.Status.Data.Live:
		cost = append(cost, "Pods keep running: the file system makes the copy instantly.")
	case len(stop)+len(await) == 0:
		cost = append(cost, "No pod writes it now.")
	case len(await) > 0:
		cost = append(cost, fmt.Sprintf("It waits for the end of %s, since a stopped pod would not be started again.", podNames(await)))
	}
	if len(stop) > 0 {
		data := x.Status.Data
		if last := x.Spec.Task; last != nil && last.Backup != nil {
			data.Took = 0 // a transfer says nothing about a local copy
		}
		cost = append(cost, fmt.Sprintf("%s for about %s, while %s are copied.", podsWithVerb(stop, "stops", "stop"), object.Duration(estimateCopy(&data)), x.Status.Data.Used.Human()))
	}
	if i := slices.IndexFunc(stop, (*object.Pod).IsPrimary); i >= 0 {
		cost = append(cost, fmt.Sprintf("%s is the primary, so writes also pause until it returns or another member takes over.", stop[i].Name))
	}
	if do == object.VolumeRestore {
		cost = append(cost, "Its current data becomes a snapshot. Only that snapshot keeps the later writes.")
	}
	if approved || do == object.VolumeSnapshot && len(stop) == 0 {
		fmt.Fprintln(t.out, strings.Join(cost, " "))
		return nil
	}
	return t.s.Confirm(question, strings.Join(cost, " "))
}

// checkNode returns an error if a volume's node cannot do a task, or would not take back the pods that it stops.
func (t *volumeTask) checkNode(x *object.PersistentVolume, n *object.Node, stop []*object.Pod) error {
	if n.Status.Condition == object.NodeLost || !n.Status.SilentSince.IsZero() {
		return &object.Error{Code: object.CodeUnavailable, Ref: x.Ref(), Message: "cannot be reached: " + n.Name + " does not answer", Hint: "If that node is permanently off: " + object.GiveUpNode(n.Name, x.OnDisk() != "")}
	}
	for _, p := range stop {
		whole, err := client.Get[*object.Pod](t.s.Ctx, t.cl, p.Ref()) // with its template; it may have ended since
		if err == nil && x.OnDisk() != "" && whole.Spec.Pod != nil && !whole.Spec.Pod.NodeFilter(p.Owner.Kind)(n) {
			return &object.Error{Code: object.CodeUnplaceable, Ref: x.Ref(),
				Message: fmt.Sprintf("is written by %s, which would have to stop and could not start again: a taint or a constraint excludes %s, where its data is", p.Name, n.Name),
				Hint:    "Nothing was changed. Add a tolerate block to its pod, or change the node, first."}
		}
	}
	return nil
}

// run asks for approval, executes a task, and waits until the stopped pods run again.
func (t *volumeTask) run(x *object.PersistentVolume, do, snapshot string, approved bool) error {
	if err := t.approve(x, do, snapshot, approved); err != nil {
		return err
	}
	return t.perform(x, do, snapshot)
}

// perform does the same without asking for approval.
func (t *volumeTask) perform(x *object.PersistentVolume, do, snapshot string) error {
	stop, _, err := t.affectedPods(x, do)
	if err != nil {
		return err
	}
	began := time.Now()
	done, err := t.execute(x.Ref(), do, snapshot)
	if err != nil && do == object.VolumeRestore && t.s.Ctx.Err() != nil {
		fmt.Fprintf(t.s.Stderr, "If the data has been replaced, berth volume list shows the former data as a snapshot. To undo the restore: berth volume restore -n %s %s --from before-restore-…\n", x.Namespace, x.Name)
	}
	if object.IsCode(err, object.CodeConflict) {
		return t.explainWithdrawal(x.Ref(), do, stop, err)
	}
	if err != nil {
		return err
	}
	what := fmt.Sprintf("The snapshot %s was made in %s", snapshot, done.Status.Data.Took)
	if do == object.VolumeRestore {
		what = fmt.Sprintf("The data of %s was restored in %s", cmp.Or(t.source, snapshot), done.Status.Data.Took)
		defer t.printReach(done)
		defer t.printUndo(done)
	}
	if len(stop) == 0 {
		fmt.Fprintln(t.out, what+".")
		return nil
	}
	fmt.Fprintf(t.out, "%s. Waiting for the pods that were stopped: %s.\n", what, podNames(stop))
	unready, err := t.awaitPods(x, do, stop)
	if err != nil {
		return err
	}
	for _, p := range unready {
		fmt.Fprintf(t.out, "%s is not ready: it is %s. See: berth why -n %s %s\n", p.Name, view.PodStatus(p), p.Namespace, p.Name)
	}
	if len(unready) == 0 {
		fmt.Fprintf(t.out, "%s ready, after %s in all.\n", podsWithVerb(stop, "is", "are"), object.Duration(time.Since(began).Round(100*time.Millisecond)))
	}
	return nil
}

// printReach is the last line of a restore from a backup or an archive.
func (t *volumeTask) printReach(x *object.PersistentVolume) {
	if !t.unusedArchive.IsZero() {
		fmt.Fprintf(t.out, "From now on, --at latest means the restored data. For the later writes in the archive: %s --at %s\n",
			object.RestoreCommand(x.Ref()), t.unusedArchive.Add(-time.Second).UTC().Format(time.RFC3339))
	}
	if reach := phrase.Reach(x, time.Now()); reach != "" {
		fmt.Fprintf(t.out, "%s %s.\n", x.Name, reach)
	}
}

// printUndo names the snapshot in which a restore has kept the former data.
func (t *volumeTask) printUndo(x *object.PersistentVolume) {
	for _, kept := range slices.Backward(x.Status.Data.Snapshots) {
		if strings.HasPrefix(kept.Name, "before-restore-") {
			fmt.Fprintf(t.out, "To undo the restore: berth volume restore -n %s %s --from %s\n", x.Namespace, x.Name, kept.Name)
			return
		}
	}
}

// execute writes a task, and waits until the volume's node has executed it. If it is interrupted it
// cancels the task, so that no pod stays stopped.
func (t *volumeTask) execute(ref object.Ref, do, snapshot string) (*object.PersistentVolume, error) {
	return t.executeTask(ref, object.VolumeTask{Do: do, Snapshot: snapshot, Transient: t.file != "", AllowOutage: t.allowOutage})
}

// executeTask is execute for any task.
func (t *volumeTask) executeTask(ref object.Ref, task object.VolumeTask) (*object.PersistentVolume, error) {
	id, err := t.cl.StartVolumeTask(t.s.Ctx, ref, task)
	if err != nil {
		return nil, err
	}
	return t.awaitTask(ref, task, id)
}

// awaitTask is the part of executeTask after the masters have accepted the task.
func (t *volumeTask) awaitTask(ref object.Ref, task object.VolumeTask, id string) (*object.PersistentVolume, error) {
	if task.Do == object.VolumeFetch {
		fmt.Fprintf(t.out, "The volume's node %s. Pods keep running meanwhile.\n", fetchWork(task.Backup))
		defer t.showProgress(ref)()
	}
	ctx, cancel := context.WithTimeout(t.s.Ctx, t.timeout)
	defer cancel()
	x, err := t.cl.AwaitVolumeTask(ctx, ref, id, func(node string) { fmt.Fprintf(t.out, "No pod writes %s now; %s copies it.\n", ref.Name, node) })
	if err == nil || ctx.Err() == nil {
		return x, err
	}
	t.s.EndsItself.Store(true)
	late := t.s.Ctx.Err() == nil
	note := t.cancel(ref, id)
	if late {
		return nil, &object.Error{Code: object.CodeTimeout, Ref: ref, Message: fmt.Sprintf("%s was not done after %s", task.Do, object.Duration(t.timeout)), Hint: note}
	}
	fmt.Fprintf(t.s.Stderr, "\nInterrupted. %s\n", note)
	return nil, cli.ExitCode(cli.ExitError)
}

// showProgress prints how far the transfers of a volume's node have come, until stop is called.
func (t *volumeTask) showProgress(volume object.Ref) (stop func()) {
	ctx, cancel := context.WithCancel(t.s.Ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		var last object.Transfer
		_, _ = t.cl.WaitFor(ctx, volume, func(o object.Object) (bool, error) { // the task's own wait reports errors
			if x, ok := o.(*object.PersistentVolume); ok && x.Status.Data.Progress != nil && *x.Status.Data.Progress != last {
				last = *x.Status.Data.Progress
				fmt.Fprintf(t.s.Stderr, "  %s\n", last)
			}
			return false, nil
		})
	}()
	return func() { cancel(); <-done }
}

// cancel cancels an unfinished task, and returns what happens to the pods that write the volume.
func (t *volumeTask) cancel(ref object.Ref, id string) string {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(t.s.Ctx), 10*time.Second)
	defer cancel()
	switch err := t.cl.CancelVolumeTask(ctx, ref, id); {
	case errors.Is(err, client.ErrTaskEnded):
		return "The task had just ended."
	case err != nil:
		return fmt.Sprintf("The task continues on %s, and the pods that write the volume start again when it ends. See: berth why %s/%s/%s", "the volume's node", object.KindVolume, ref.Namespace, ref.Name)
	}
	return "The task is cancelled, and the pods that write the volume start again."
}

// forget deletes a snapshot.
func (t *volumeTask) forget(ref object.Ref, snapshot string) error {
	_, err := t.execute(ref, object.VolumeForget, snapshot)
	return err
}

// awaitPods waits for the pods that replace the stopped ones, and returns those that are not ready.
func (t *volumeTask) awaitPods(x *object.PersistentVolume, do string, stopped []*object.Pod) (unready []*object.Pod, err error) {
	ctx, cancel := context.WithTimeout(t.s.Ctx, t.timeout)
	defer cancel()
	returning := t.countReturning(x, stopped)
	next := client.Mirror{Keep: func(o object.Object) bool {
		p := o.(*object.Pod)
		before := slices.ContainsFunc(stopped, func(q *object.Pod) bool { return q.Created == p.Created })
		return disturbed(p, x, do) && !before && !p.Spec.Stop && !p.Over()
	}}
	err = t.cl.WatchUntil(ctx, client.WatchOptions{Kinds: []object.Kind{object.KindPod}, Namespace: x.Namespace, Rows: true}, &next,
		func([]object.WatchEvent) (done bool, _ error) {
			var pods []*object.Pod
			for _, o := range next.Objects {
				pods = append(pods, o.(*object.Pod))
			}
			unready, done = restarted(do, stopped, pods, returning)
			return done, nil
		})
	switch {
	case err == nil:
		return unready, nil
	case ctx.Err() != nil && t.s.Ctx.Err() == nil:
		return nil, &object.Error{Code: object.CodeTimeout, Ref: x.Ref(), Message: "timed out waiting for " + podNames(stopped) + " to become ready", Hint: fmt.Sprintf("See: berth why -n %s %s", x.Namespace, stopped[0].Name)}
	case ctx.Err() != nil:
		fmt.Fprintf(t.s.Stderr, "\nInterrupted. The data is safe, and the masters restart %s.\n", podNames(stopped))
		return nil, cli.ExitCode(cli.ExitError)
	}
	return nil, err
}

// countReturning returns how many of the pods were already stopping before the task, and get a successor with the volume.
func (t *volumeTask) countReturning(x *object.PersistentVolume, pods []*object.Pod) (n int) {
	surplus := map[object.Ref]int{} // by workload: its pods, less those that it wants
	stopping := map[object.Ref]int{}
	for _, p := range pods {
		o, _ := lookup.WorkloadAbove(t.s.Ctx, t.cl, p.Owner)
		w, exists := o.(object.Workload)
		if !exists || x.Spec.Of != w.Ref() && !object.WritesVolume(w, x) {
			continue
		}
		want, _ := w.Pods()
		if p.Owner.Kind == object.KindStatefulSet && p.Spec.Ordinal >= want {
			continue
		}
		if _, seen := surplus[w.Ref()]; !seen {
			surplus[w.Ref()] = -want
		}
		surplus[w.Ref()]++
		if p.Spec.Stop {
			stopping[w.Ref()]++
		}
	}
	for w, count := range stopping {
		n += max(0, count-max(0, surplus[w]))
	}
	return n
}

// restarted reports whether the wait for the successors of stopped pods is over, and returns those that are not
// ready. As many must be ready as before. A restore may repair the others, so it waits until they are ready or
// report a problem, such as another volume that has yet to be restored. It does the same for the successors of the
// returning pods, which were already stopping.
func restarted(do string, stopped, successors []*object.Pod, returning int) (unready []*object.Pod, done bool) {
	replaced, wanted, ready, starting := returning, 0, 0, 0
	for _, p := range stopped {
		if p.Spec.Stop {
			continue
		}
		replaced++
		if p.Status.Ready {
			wanted++
		}
	}
	for _, p := range successors {
		if p.Status.Ready {
			ready++
			continue
		}
		unready = append(unready, p)
		if p.Status.Reason == "" && (do == object.VolumeRestore || returning > 0) {
			starting++
		}
	}
	slices.SortFunc(unready, func(a, b *object.Pod) int { return strings.Compare(a.Name, b.Name) })
	return unready, ready >= wanted && len(successors)-starting >= replaced
}
