package reconcile

import (
	"time"

	"github.com/berthdev/berth/cluster/internal/spare"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Controller reconciles one kind of object: it brings current state closer to desired state.
//
// Implementations are stateless. Their methods may be called by any number of goroutines at once,
// on different snapshots. Reconciling a key twice on the same snapshot at the same time returns
// equal bytes, and reconciling an object that needs no change returns an empty changeset.
type Controller interface {
	// Name returns the kind that it reconciles, or its task if it is not about one kind.
	Name() string
	// Inputs lists the kinds whose changes wake it.
	Inputs() []Input
	// Outputs lists the kinds that it may write. The caller refuses changes of other kinds.
	Outputs() []object.Kind
	// Reconcile returns the next changes for the key. A key whose object does not exist (any more)
	// is not an error.
	Reconcile(v *state.Snapshot, key object.Ref, now time.Time) (Result, error)
}

// Input is a kind of object whose changes wake a controller.
type Input struct {
	Kind object.Kind
	// Keys returns the keys of the controller that a change of such an object affects. v is the
	// state after the change. Seeding passes every object as a create.
	Keys func(v *state.Snapshot, e state.Event) []object.Ref
}

// Result is what a controller wants to change, and when it has to run again.
type Result struct {
	Changes object.Changeset
	// Wake is when the key has to be reconciled again even if nothing changes; zero means never.
	Wake time.Time
	// Done means that the key needs no further reconciliation once the changes are committed,
	// unless another writer comes in between: the changes need not wake it. False promises nothing.
	Done bool
	// Stop has the pods that the changes stop or pause, if a budget or a majority limits that.
	Stop spare.Stop

	pulls []*object.ImagePull // that the key waits for; see PullsAhead
}

// OwnKey returns the key of the changed object itself, for controllers that are woken by their own
// kind.
func OwnKey(_ *state.Snapshot, e state.Event) []object.Ref { return []object.Ref{e.Ref} }

// EventObject returns the object of an event: as it is after the event, or before it if it was
// deleted.
func EventObject(e state.Event) object.Object {
	if e.After != nil {
		return e.After
	}
	return e.Before
}

// Failure is the reason why something does not become ready, for the status and for people.
type Failure struct {
	Reason    string
	Message   string
	Log       []string
	Code      int  // exit code of a job's container
	Temporary bool // pods that are stopping or run to their end will make room
}
