package object

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// VolumeMovesSince is the format from which masters and nodes move volumes.
const VolumeMovesSince = 3

// MovePhase is the step that the move of a volume has reached.
type MovePhase string

// The phases of a move. The volume has its old location up to MoveFinishing, and its new one in
// MoveStarting and MoveReturning.
const (
	MoveQueued    MovePhase = "queued"    // it waits for a task, or for another move from the same node
	MoveCopying   MovePhase = "copying"   // the target copies the data while pods run
	MoveStopping  MovePhase = "stopping"  // the pods stop, and no new ones start
	MoveFinishing MovePhase = "finishing" // the target copies the last changes and verifies the copy
	MoveStarting  MovePhase = "starting"  // the pods start on the copy, and the old data is still there
	MoveReturning MovePhase = "returning" // they have failed there, and stop before they get the old data back
	MoveDone      MovePhase = "done"
	MoveFailed    MovePhase = "failed" // also if it was cancelled; the volume has its old location
)

// VolumeLocation is where the data of a volume is stored.
type VolumeLocation struct {
	Node   string       `json:"node"`
	Class  string       `json:"class,omitempty"`
	Source VolumeSource `json:"source" host:"*"`
}

// OnDisk returns the node on whose disk the data is, or "" for network storage.
func (l *VolumeLocation) OnDisk() string {
	if l.Source.Remote {
		return ""
	}
	return l.Node
}

// VolumeMove is the move of a volume to another node or class. Volumes that are mounted together have
// moves with the same ID, which take each step in one changeset.
type VolumeMove struct {
	ID    string         `json:"id"`
	Asked time.Time      `json:"asked"`
	From  VolumeLocation `json:"from"`
	To    VolumeLocation `json:"to"`
	// With has the names of all volumes of the move, in order.
	With []string `json:"with"`
	// Drain is set if the move is part of a drain, and ends with it.
	Drain bool `json:"drain,omitempty"`
	// Cancel asks the controller to give the move up. The controller sets it in all volumes of a move that a user
	// has ended, also by ending its drain, so that it is not reported as a failure.
	Cancel bool `json:"cancel,omitempty"`

	Phase MovePhase `json:"phase"`
	Since time.Time `json:"since"` // of Phase
	// Message says what the move waits for or why it has failed, and which data it has left behind.
	Message string `json:"message,omitempty"`
	// Address is that of the API of the node that has the old data.
	Address string `json:"address,omitempty"`
	// Images are the public images of the pods, for a target without NodeStatus.PullsAhead.
	Images []string `json:"images,omitempty"`
	// CPU and Memory are the requests of the pods, which the scheduler reserves on both nodes.
	CPU    CPU   `json:"cpu,omitempty"`
	Memory Bytes `json:"memory,omitempty"`
	// Stopped is when the pods were stopped, and Ready is how many of them were ready.
	Stopped time.Time `json:"stopped,omitzero"`
	Ready   int       `json:"ready,omitempty"`
	// Writer is the last pod that wrote the old data.
	Writer VolumeWriter `json:"writer,omitzero"`
	// Pause is the time from Stopped until the pods were ready again.
	Pause Duration `json:"pause,omitempty"`
	// Wait is what keeps a queued move from starting, or WaitImage after the copy.
	Wait Wait `json:"wait,omitempty" older:"omit"`
}

// Active reports whether the move has not ended. It can be called on nil.
func (m *VolumeMove) Active() bool { return m != nil && m.Phase != MoveDone && m.Phase != MoveFailed }

// Switched reports whether the move is active and the volume has its new location. It can be called on nil.
func (m *VolumeMove) Switched() bool {
	return m != nil && (m.Phase == MoveStarting || m.Phase == MoveReturning)
}

// Halts reports whether no pod may start with the volume now. It can be called on nil.
func (m *VolumeMove) Halts() bool {
	return m != nil && (m.Phase == MoveStopping || m.Phase == MoveFinishing || m.Phase == MoveReturning)
}

// EpochAfterFailure returns the epoch with which pods can use the old data although its node has handed it over.
func (m *VolumeMove) EpochAfterFailure() int { return m.To.Source.Epoch + 1 }

// Spare returns the one of the two locations that the volume does not have now.
func (m *VolumeMove) Spare() *VolumeLocation {
	if m.Switched() {
		return &m.From
	}
	return &m.To
}

// Step returns the ID with which the target reports the work of the current phase, or "" if it has none.
// It can be called on nil.
func (m *VolumeMove) Step() string {
	switch {
	case m == nil:
	case m.Phase == MoveCopying || m.Phase == MoveStopping:
		return m.ID + "/copy"
	case m.Phase == MoveFinishing:
		return m.ID + "/finish"
	}
	return ""
}

// Destination returns the target for messages: a node, a class, or both.
func (m *VolumeMove) Destination() string {
	switch class := ClassName(m.To.Class); {
	case class == ClassName(m.From.Class):
		return m.To.Node
	case m.To.Source.Remote || m.To.Node == m.From.Node:
		return "the class " + class
	default:
		return "the class " + class + " on " + m.To.Node
	}
}

// Moving reports whether the volume has a move that has not ended.
func (o *PersistentVolume) Moving() bool { return o.Spec.Move.Active() }

// HasTask reports whether the volume has a task that has not ended.
func (o *PersistentVolume) HasTask() bool {
	return o.Spec.Task != nil && o.Spec.Task.ID != o.Status.Data.Done
}

// Busy reports whether the volume has an unfinished task or move. It must get no other one then.
func (o *PersistentVolume) Busy() bool { return o.HasTask() || o.Moving() }

// Concerns reports whether a node has work to do for the volume: it has the data, or takes part in its move.
func (o *PersistentVolume) Concerns(node string) bool {
	return o.Spec.Node == node || o.Moving() && o.Spec.Move.Spare().Node == node
}

// Location returns where the data is.
func (o *PersistentVolume) Location() VolumeLocation {
	return VolumeLocation{Node: o.Spec.Node, Class: o.Spec.Class, Source: o.Spec.Source}
}

// Copied reports whether the target has done the work of the current phase of a move, and why it has failed.
func (o *PersistentVolume) Copied() (done bool, failure string) {
	if step, c := o.Spec.Move.Step(), o.Status.Copy; step != "" && c != nil && c.Done == step {
		return true, c.Trouble
	}
	return false, ""
}

// SurvivesNode reports whether a volume on a node's disk can go back to its old data on another node.
func (o *PersistentVolume) SurvivesNode() bool {
	return o.Spec.Move.Switched() && o.Spec.Move.From.OnDisk() != o.Spec.Node
}

// DataID identifies the data of a volume, and stays the same when it moves.
func (s *VolumeSource) DataID() string { return cmp.Or(s.Origin, s.ID) }

// NewSource returns the source of new data in the class.
func (s *VolumeClassSpec) NewSource(id string) VolumeSource {
	out := VolumeSource{ID: id, Remote: s.Everywhere(), Enforced: s.Enforce, NFS: s.NFS}
	if s.Directory != nil {
		out.Path = s.Directory.Path
	}
	return out
}

// NewLeftover returns the destroyed volume that stands for a copy of a volume's data which a move has left
// behind. Its node deletes the copy at the time until.
func NewLeftover(of Ref, at VolumeLocation, size Bytes, now, until time.Time) *PersistentVolume {
	mark := Digest(at.Source.ID)[:6]
	return &PersistentVolume{
		Meta: Meta{Kind: KindVolume, Namespace: of.Namespace, Name: MemberVolume(of.Name, "left-"+mark)},
		Spec: PersistentVolumeSpec{Size: size, Class: at.Class, Source: at.Source, Node: at.Node, Leftover: true,
			Was: MemberVolume(of.Name, "copy-"+mark), Destroyed: now, Until: until},
	}
}

// WithClassOf returns a copy of the set whose template names the class that a member's volume has. It reports
// false if the template names that class already, or does not have the volume any more.
func (o *StatefulSet) WithClassOf(x *PersistentVolume) (*StatefulSet, bool) {
	at := slices.IndexFunc(o.Spec.Pod.Volumes, func(v Volume) bool { return v.Name == x.Spec.As && v.Size != 0 })
	if at < 0 || o.Spec.Pod.Volumes[at].Class == x.Spec.Class {
		return nil, false
	}
	after := o.Clone().(*StatefulSet)
	after.Spec.Pod.Volumes = slices.Clone(o.Spec.Pod.Volumes)
	after.Spec.Pod.Volumes[at].Class = x.Spec.Class
	return after, true
}

// PlannedMove is the move of one volume, as the masters have chosen it for an operation.
type PlannedMove struct {
	Volume Ref            `json:"volume"`
	To     VolumeLocation `json:"to"`
	With   []string       `json:"with"` // see VolumeMove
}

// MoveForecast is how the move of a volume is expected to go.
type MoveForecast struct {
	Volume Ref    `json:"volume"`
	From   string `json:"from"` // the node; empty for network storage
	To     string `json:"to"`   // the node; empty for network storage
	Class  string `json:"class,omitempty"`
	// Size is that of the data and its snapshots.
	Size Bytes `json:"size"`
	// Copy is how long the copy takes while pods run, and Pause is how long no pod is ready afterwards.
	Copy  Duration `json:"copy"`
	Pause Duration `json:"pause"`
	// Problem says why the move would fail or not end.
	Problem string `json:"problem,omitempty"`
}

// Total returns the size of the data with its snapshots.
func (d *VolumeData) Total() Bytes {
	size := d.Used
	for _, s := range d.Snapshots {
		size += s.Size
	}
	return size
}

// addMoves adds the start of the operation's moves to a changeset.
func (o *Operation) addMoves(c *Changeset, current func(Ref) (Object, bool), at time.Time) error {
	for i := range o.Moves {
		m := &o.Moves[i]
		found, _ := current(m.Volume)
		x, ok := found.(*PersistentVolume)
		switch {
		case !ok:
			return Errorf(CodeNotFound, m.Volume, "does not exist")
		case x.Moving():
			return AlreadyMoving(x)
		}
		after := x.Clone().(*PersistentVolume)
		after.Spec.Move = &VolumeMove{
			ID: Digest([]any{x.Namespace, m.With, at.UTC()}), Asked: at, From: x.Location(), To: m.To, With: slices.Clone(m.With),
			Drain: o.Name == OperationDrain, Phase: MoveQueued, Since: at,
		}
		c.Update(x, after)
	}
	return nil
}

// AlreadyMoving returns the error for a request that has to wait for the end of a volume's move.
func AlreadyMoving(x *PersistentVolume) *Error {
	e := Errorf(CodeInvalid, x.Ref(), "is being moved to %s", x.Spec.Move.Destination())
	e.Hint = fmt.Sprintf("Follow the move with: %s --follow. To cancel it, use --cancel instead.", MoveCommand(x.Ref()))
	return e
}

// MoveCommand returns the command that moves a volume, without its flags.
func MoveCommand(volume Ref) string {
	return "berth volume move -n " + volume.Namespace + " " + volume.Name
}
