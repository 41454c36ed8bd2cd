package volume

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// startPatience is how long pods may take to become ready after the switch.
const startPatience = 10 * time.Minute

// mover takes the next step of a move, for all of its volumes in one changeset. The old data is never
// written or deleted until the pods work on the copy, so every failure can end the move on the old data.
type mover struct {
	*reconcile.Work
	volumes []*object.PersistentVolume
	pods    []*object.Pod
	move    object.VolumeMove // of the first volume; all have the same progress
}

// advanceMove takes the next step of a volume's move if it is the first volume of that move.
func advanceMove(w *reconcile.Work, x *object.PersistentVolume) {
	m := &mover{Work: w, move: *x.Spec.Move}
	for _, name := range m.move.With {
		y, ok := state.Find[*object.PersistentVolume](w.State, object.Ref{Kind: object.KindVolume, Namespace: x.Namespace, Name: name})
		if ok && y.Moving() && y.Spec.Move.ID == m.move.ID {
			m.volumes = append(m.volumes, y)
		}
	}
	if len(m.volumes) == 0 || m.volumes[0] != x {
		return
	}
	m.pods = w.State.PodsUsing(m.volumes)
	if !m.move.Switched() {
		why := m.cancellation()
		if m.move.Cancel = why != ""; !m.move.Cancel {
			why = m.obstacle()
		}
		if why != "" {
			m.fail(why)
			return
		}
	}
	switch m.move.Phase {
	case object.MoveQueued, object.MoveCopying:
		m.awaitCopy()
	case object.MoveStopping:
		m.stopPods()
	case object.MoveFinishing:
		if m.isCopied() {
			m.switchOver()
		}
	case object.MoveStarting:
		m.awaitStart()
	case object.MoveReturning:
		m.goBack()
	}
}

// movingKeys returns all moving volumes for an event that may let one of them go on.
func movingKeys(v *state.Snapshot, e state.Event) (keys []object.Ref) {
	for x := range v.MovingVolumes() {
		concernsAllNodes := x.Spec.Shared || x.Spec.Source.Remote
		if e.Ref.Kind != object.KindNode || concernsAllNodes || x.Concerns(e.Ref.Name) {
			keys = append(keys, x.Ref())
		}
	}
	return keys
}

func (m *mover) node(name string) *object.Node {
	n, _ := state.Find[*object.Node](m.State, object.Ref{Kind: object.KindNode, Name: name})
	return n
}

func (m *mover) isCancelled() bool {
	return slices.ContainsFunc(m.volumes, func(x *object.PersistentVolume) bool { return x.Spec.Move.Cancel })
}

// cancellation returns how a user has cancelled a move, or "".
func (m *mover) cancellation() string {
	if m.isCancelled() {
		return "it was cancelled"
	}
	if n := m.node(m.move.From.Node); m.move.Drain && n != nil && !n.Spec.Drain {
		return "it was cancelled, because the drain of " + n.Name + " was ended"
	}
	return ""
}

// obstacle returns why a move that has not switched has to be given up, or "".
func (m *mover) obstacle() string {
	for _, name := range []string{m.move.From.Node, m.move.To.Node} {
		switch n := m.node(name); {
		case n == nil:
			return "node " + name + " was removed"
		case n.Status.Condition == object.NodeLost:
			return "node " + name + " does not answer"
		case n.Format() < object.VolumeMovesSince:
			return "node " + name + " runs an older release, which cannot move volumes"
		}
	}
	switch target := m.move.To.OnDisk(); {
	case len(m.volumes) < len(m.move.With):
		return "a volume that moves with it was deleted"
	case target != "" && target != m.move.From.OnDisk() && m.node(target).Spec.Unschedulable:
		return "node " + target + " was cordoned"
	}
	for _, x := range m.volumes {
		to := &x.Spec.Move.To
		if _, failure := x.Copied(); failure != "" {
			return failure
		}
		switch why := m.State.Immovable(x); {
		case why != "":
			return x.Ref().Address() + " cannot move: " + why
		case x.HasTask() && m.move.Phase != object.MoveQueued:
			return x.Ref().Address() + " has got a task: " + x.Spec.Task.Do
		case object.ClassName(to.Class) != object.DefaultClass && !m.Exists(object.Ref{Kind: object.KindVolumeClass, Name: to.Class}):
			return "the class " + to.Class + " was deleted"
		}
	}
	if node := m.unknownWriter(); node != "" {
		return "node " + node + " does not answer, and its pods may still write the shared volume"
	}
	if y := m.leftApart(m.move.To.OnDisk()); y != nil {
		return fmt.Sprintf("a pod mounts it together with %s, which is on %s", y.Ref().Address(), y.OnDisk())
	}
	return ""
}

// isShared reports whether the move has a shared volume. Its pods are replaced without waiting for a lost node, so
// the state does not show whether that node still runs one.
func (m *mover) isShared() bool {
	return slices.ContainsFunc(m.volumes, func(x *object.PersistentVolume) bool { return x.Spec.Shared })
}

// unknownWriter returns a lost node if the move takes a shared volume off network storage, or "".
func (m *mover) unknownWriter() string {
	if !m.isShared() || !m.move.From.Source.Remote {
		return ""
	}
	for n := range state.All[*object.Node](m.State, object.KindNode) {
		if n.Status.Condition == object.NodeLost {
			return n.Name
		}
	}
	return ""
}

// leftApart returns a volume outside the move that could not be mounted together with its volumes if
// they were on the disk of a node, or nil.
func (m *mover) leftApart(node string) *object.PersistentVolume {
	for _, x := range m.volumes {
		for _, y := range m.State.MountedWith(x) {
			if node != "" && y.OnDisk() != node && !slices.Contains(m.move.With, y.Name) {
				return y
			}
		}
	}
	return nil
}

func (m *mover) isCopied() bool {
	return !slices.ContainsFunc(m.volumes, func(x *object.PersistentVolume) bool { done, _ := x.Copied(); return !done })
}

// awaitCopy starts the copy when it is the move's turn, and the pause when the copy is complete.
func (m *mover) awaitCopy() {
	m.describePods()
	m.move.Address, m.move.Message = m.node(m.move.From.Node).Status.Address, ""
	var images reconcile.ImageWait
	if m.move.Phase == object.MoveCopying {
		images, m.move.Wait = m.awaitImages(), ""
	}
	switch {
	case images.Failure != nil:
		m.fail(images.Failure.Message)
		return
	case images.Holds() && m.isCopied():
		m.move.Wait, m.move.Message = object.WaitImage, images.Message
	case m.move.Phase == object.MoveQueued:
		wait, message := m.awaitedTurn()
		if message != m.volumes[0].Spec.Move.Message { // older masters would drop a write of the wait alone
			m.move.Wait = wait
		}
		if m.move.Message = message; wait == "" {
			m.enter(object.MoveCopying)
			m.RecordEvent(m.volumes[0].Ref(), reconcile.LevelInfo, "moving", "is being moved from %s to %s", m.move.From.Node, m.move.Destination())
		}
	case m.isCopied():
		if m.move.Message = m.awaitedPause(); m.move.Message != "" {
			m.WakeIn(reconcile.RetryDelay)
			break
		}
		if m.lacksRoom() {
			m.fail("its pods now request more CPU or memory than node " + m.move.To.Node + " has free")
			return
		}
		m.enter(object.MoveStopping)
		m.expectVolumes() // the move of another member may have seen the same state
	}
	m.write(nil)
}

// describePods records what the target has to prepare for the pods.
func (m *mover) describePods() {
	var images []string
	for _, p := range m.podsForTarget() {
		t := m.State.Template(p)
		for _, c := range slices.Concat(t.Init, t.Containers) {
			if c.Pull != "never" && t.Credentials == "" && !m.node(m.move.To.Node).Status.PullsAhead { // an older node gets credentials only for its own pods
				images = append(images, t.Pinned(c.Image))
			}
		}
	}
	slices.Sort(images)
	if len(m.pods) == 0 {
		return
	}
	m.move.Images = slices.Compact(images)
	if !m.lacksRoom() {
		m.move.CPU, m.move.Memory = m.requests()
	}
}

// expectVolumes makes the changeset fail if any volume has been created or changed since the snapshot.
func (m *mover) expectVolumes() {
	m.Changes.Expect = append(m.Changes.Expect, object.Expectation{Ref: object.Ref{Kind: object.KindVolume}, Version: m.State.Index()})
}

// stopPods stops the pods, and lets the target finish the copy when they have ended. A binding conflicts
// with the write that began this phase, so no further pod can start.
func (m *mover) stopPods() {
	why := m.volumes[0].Ref().Address() + " moves to " + m.move.Destination()
	if m.move.Stopped.IsZero() {
		if m.move.Message = m.awaitedPause(); m.move.Message != "" { // a pod has started or failed just before
			m.enter(object.MoveCopying)
			m.write(nil)
			return
		}
		m.move.Stopped = m.Now
		ready := slices.DeleteFunc(slices.Clone(m.pods), func(p *object.Pod) bool { return !health.Live(p) || !p.Status.Ready })
		m.move.Ready += len(ready)
		m.Spare(spare.VolumeWork, m.pods...) // awaitedPause has asked about the same pods
	}
	if !m.stopAll(why, spare.VolumeWork) {
		m.enter(object.MoveFinishing)
	}
	m.move.Message = ""
	if i := slices.IndexFunc(m.pods, func(p *object.Pod) bool { return p.Status.Phase == object.PodLost }); i >= 0 { // that may take days, so other moves go first
		m.move.Message = fmt.Sprintf("waits until pod %s has ended, but its node %s does not answer", m.pods[i].Name, m.pods[i].Spec.Node)
	}
	m.write(nil)
}

// stopAll stops the pods that have a node, and reports whether there are any.
func (m *mover) stopAll(why string, cause spare.Cause) (some bool) {
	for _, p := range m.pods {
		if p.Spec.Node != "" {
			m.SetReason("%s", why)
			m.StopPod(p, why, cause)
			some = true
		}
	}
	return some
}

// switchOver gives the volumes their new location.
func (m *mover) switchOver() {
	m.enter(object.MoveStarting)
	m.expectVolumes() // a rename must not take over the old location
	m.write(func(x *object.PersistentVolume) {
		x.Spec.Move.Writer = x.Spec.Writer
		relocate(x, &x.Spec.Move.To)
	})
}

// relocate gives a volume a location, and forgets what was measured of the storage at the last one.
func relocate(x *object.PersistentVolume, to *object.VolumeLocation) {
	x.Spec.Node, x.Spec.Class, x.Spec.Source = to.Node, to.Class, to.Source
	x.Status.Data.Size, x.Status.Data.Live, x.Status.Copy = 0, false, nil
	if x.Spec.Task == nil {
		x.Status.Data.Trouble = ""
	}
}

// awaitStart ends the move when the pods work on the copy, or returns to the old data if they fail.
func (m *mover) awaitStart() {
	if why := m.lossOfTarget(); why != "" {
		m.beginReturn(why)
		return
	}
	works, failure := m.surveyStart()
	if host := m.unheardHost(); host != "" && !works && m.mayBeWritten() {
		m.awaitHost(host)
		return
	}
	if failure != "" && !works && m.hostWasAway() {
		failure = "" // it may be of the time without the node
	}
	m.move.Cancel = !works && m.isCancelled() && !slices.ContainsFunc(m.volumes, m.State.HasStartedOnCopy)
	switch {
	case works:
		m.complete(failure != "")
	case m.move.Ready == 0 || m.isUnobserved():
		m.complete(len(m.pods) > 0 || m.hasNewWriter())
	case m.move.Cancel:
		m.beginReturn(m.cancellation())
	case failure != "":
		m.beginReturn(failure)
	default:
		m.move.Message = m.awaitedStart()
		m.write(nil)
	}
}

// surveyStart reports whether a pod has proven the copy, and why the start of another has failed, if it has. A
// failure does not count while a pod serves clients: a return would lose what they write.
func (m *mover) surveyStart() (works bool, failure string) {
	end, serves := m.startDeadline(), false
	patient := m.WaitsUntil(end)
	for _, p := range m.pods {
		t := m.State.Template(p)
		if t == nil || p.IsRun() || isUnheard(m.node(p.Spec.Node)) {
			continue
		}
		ok, from := health.Available(m.Work, p, t.MinReadyTime())
		if m.WakeAt(from); ok {
			works, m.move.Pause = true, object.Duration(max(0, cmp.Or(p.Status.ReadySince, m.Now).Sub(m.move.Stopped)))
			continue
		}
		f, failing := health.PodFailure(m.Work, p)
		switch {
		case failing:
			failure = f.Message
		case !from.IsZero():
			serves = true
		case !patient:
			failure = fmt.Sprintf("%s, after %s", health.DescribePod(p).Message, object.Duration(startPatience))
		}
	}
	if serves && !works {
		return false, ""
	}
	return works, failure
}

func (m *mover) hasNewWriter() bool {
	return slices.ContainsFunc(m.volumes, func(x *object.PersistentVolume) bool { return x.Spec.Writer != x.Spec.Move.Writer })
}

// isUnobserved reports whether the move cannot learn if the copy works: a job or a pod that has been
// stopped since may have written it, or no workload wants to run a pod any more.
func (m *mover) isUnobserved() bool {
	for _, p := range m.pods {
		if p.Spec.Node != "" && (p.Spec.Stop || p.IsRun() || p.Owner.IsZero()) {
			return true
		}
	}
	wanted := len(m.pods) > 0
	for _, x := range m.volumes {
		writer := x.Spec.Writer
		p, ok := state.Find[*object.Pod](m.State, object.Ref{Kind: object.KindPod, Namespace: x.Namespace, Name: writer.Pod})
		if writer != x.Spec.Move.Writer && (!ok || p.Created != writer.Created || p.Over() && p.Status.Phase != object.PodFailed) || x.Destroyed() {
			return true
		}
		wanted = wanted || slices.ContainsFunc(m.State.VolumeUsers(x), func(user object.Object) bool {
			w, ok := user.(object.Workload)
			if !ok || !user.Ref().Kind.Rolls() {
				return false
			}
			want, _ := w.Pods()
			return want > 0
		})
	}
	m.WakeIn(reconcile.RetryDelay) // workloads are no inputs of this controller
	return !wanted || len(m.pods) == 0 && !m.Now.Before(m.startDeadline())
}

// beginReturn begins to return to the old data. If that is not possible any more, the move is complete.
func (m *mover) beginReturn(why string) {
	if !m.canReturn() {
		m.complete(true)
		return
	}
	m.move.Message = why
	m.enter(object.MoveReturning)
	for _, p := range m.pods {
		if p.Spec.Node != "" {
			m.Changes.UpdateStatus(p, p) // conflicts if the pod has just become ready
		}
	}
	m.stopAll(m.volumes[0].Ref().Address()+" returns to "+m.move.From.Node, spare.Revert)
	m.write(nil)
}

func (m *mover) canReturn() bool {
	source := m.move.From.OnDisk()
	return (source == "" || m.node(source) != nil) && m.leftApart(source) == nil && len(m.volumes) == len(m.move.With) &&
		!slices.ContainsFunc(m.volumes, m.State.HasSecondName)
}

// goBack gives the volumes their old location when the pods on the copy have ended.
func (m *mover) goBack() {
	switch {
	case !m.canReturn():
		m.complete(true)
	case m.isShared() && m.hostWasAway(): // it may still run them
	case !m.stopAll(m.volumes[0].Ref().Address()+" returns to "+m.move.From.Node, spare.Revert):
		m.expectVolumes()
		m.fail(m.move.Message)
	}
}

// fail ends the move with the old location. A copy on which a pod has run is kept as destroyed data is.
func (m *mover) fail(why string) {
	was := m.move.Phase
	m.move.Message = why
	m.enter(object.MoveFailed)
	m.write(func(x *object.PersistentVolume) {
		move := x.Spec.Move
		if was != object.MoveQueued {
			if kept := m.leave(x, move.To, was == object.MoveReturning && (x.Spec.Shared || x.Spec.Writer != move.Writer)); kept != "" {
				move.Message += "; the copy " + kept
			}
		}
		if was == object.MoveReturning {
			relocate(x, &move.From)
		}
		if was == object.MoveReturning || was == object.MoveFinishing { // its node may have handed the data over
			x.Spec.Source.Epoch = move.EpochAfterFailure()
		}
		x.Status.Copy = nil
		level, reason := reconcile.LevelWarning, "move_failed"
		if move.Cancel {
			level, reason = reconcile.LevelInfo, "move_cancelled"
		}
		m.RecordEvent(x.Ref(), level, reason, "was not moved to %s, and keeps its data on %s: %s", move.Destination(), move.From.Node, move.Message)
	})
}

// complete ends the move with the new location. If keep is set, the old data is kept as destroyed data is.
func (m *mover) complete(keep bool) {
	m.move.Message, m.move.Cancel = "", false
	m.enter(object.MoveDone)
	m.write(func(x *object.PersistentVolume) {
		from := x.Spec.Move.From
		text := "has moved from " + from.Node + " to " + x.Spec.Move.Destination()
		if kept := m.leave(x, from, keep); kept != "" {
			x.Spec.Move.Message = "the old data " + kept + ", because the move could not confirm that all pods work on the copy"
			text += "; " + x.Spec.Move.Message
		}
		if class := object.ClassName(from.Class); class != object.ClassName(x.Spec.Class) {
			x.Spec.LeftClass = class
			adoptClass(m.Work, x)
		}
		if from.Source.Imported {
			x.Spec.LeftDirectory = from.Node + ":" + from.Source.Path
		}
		m.RecordEvent(x.Ref(), reconcile.LevelInfo, "moved", "%s", text)
	})
}

// adoptClass gives the template of a set the class of a member's volume if those of all other members have it, too.
func adoptClass(w *reconcile.Work, x *object.PersistentVolume) {
	set, ok := state.Find[*object.StatefulSet](w.State, x.Spec.Of)
	if !ok || w.HasChange(set.Ref()) {
		return
	}
	for y := range w.State.VolumesOf(set.Ref()) {
		if y.Spec.As == x.Spec.As && !y.Destroyed() && object.ClassName(y.Spec.Class) != object.ClassName(x.Spec.Class) {
			return
		}
	}
	if after, differs := set.WithClassOf(x); differs {
		w.Changes.Update(set, after)
	}
}

// leave hands a copy that is not needed any more to the mechanism that deletes destroyed volumes. If the copy
// is kept for some time, it returns the end of a sentence that says so.
func (m *mover) leave(x *object.PersistentVolume, at object.VolumeLocation, keep bool) (kept string) {
	if at.OnDisk() != "" && m.node(at.Node) == nil {
		return ""
	}
	until := m.Now
	if keep {
		until = until.Add(class(m.State, at.Class).Retain.D())
	}
	left := object.NewLeftover(x.Ref(), at, x.Spec.Size, m.Now, until)
	if !m.Exists(left.Ref()) {
		m.Changes.Create(left)
	}
	if !until.After(m.Now) {
		return ""
	}
	return fmt.Sprintf("is kept as %s until %s", left.Name, until.UTC().Format("2006-01-02 15:04 MST"))
}

func (m *mover) enter(phase object.MovePhase) {
	m.SetReason("the move of %s is %s", m.volumes[0].Name, phase)
	m.move.Phase, m.move.Since, m.move.Wait = phase, m.Now, ""
}

// write stores the progress in all volumes. change, which may be nil, can make further changes to each.
func (m *mover) write(change func(*object.PersistentVolume)) {
	for _, x := range m.volumes {
		move, own := m.move, x.Spec.Move
		move.From, move.To, move.Writer = own.From, own.To, own.Writer
		after := x.Clone().(*object.PersistentVolume)
		if after.Spec.Move = &move; change != nil {
			change(after)
		}
		if !equalSpec(&after.Spec, &x.Spec) {
			m.SetReason("%s moves", x.Name)
			m.Changes.Update(x, after)
		}
		reconcile.SetStatus(m.Work, x, &x.Status, &after.Status)
	}
}
