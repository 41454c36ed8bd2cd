package desired

import (
	"sync"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Addresses allocates the addresses and node ports of new services that a configuration refers to,
// as the masters would.
type Addresses struct {
	Read  func() (*state.Snapshot, error) // the network and its services; called for the first address
	mu    sync.Mutex
	allot *controller.Allotment
}

// Choose returns the assignment for the fields that the service leaves open, or nil if there are
// none.
func (a *Addresses) Choose(s *object.Service) (*object.Assignment, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.allot == nil {
		v, err := a.Read()
		if err != nil {
			return nil, err
		}
		a.allot = controller.NewAllotment(v)
		if _, ok := v.Get(object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}); !ok { // a test's cluster has none
			n, err := object.FoundNetwork(object.NetworkSpec{})
			if err != nil {
				return nil, err
			}
			a.allot.Within(n)
		}
	}
	return a.allot.Fill(s)
}

// Service returns a service of the current state.
func (a *Addresses) Service(ref object.Ref) (object.Object, error) {
	v, err := a.Read()
	if err != nil {
		return nil, err
	}
	if o, ok := v.Get(ref); ok {
		return o, nil
	}
	return nil, object.Errorf(object.CodeNotFound, ref, "does not exist")
}
