package api

import (
	"context"
	"net"
	"net/http"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// leastRedundantMasters is the size of the smallest cluster that can spare a master. Smaller ones pause during each
// reboot by design, so refusing their drains would protect nothing.
const leastRedundantMasters = 3

// majorityOutage returns an outage if the masters would have no majority without the machines of some nodes. It asks
// the remaining masters, because Raft takes seconds to notice that one has lost its power.
func (s *Server) majorityOutage(ctx context.Context, without []object.Ref) object.DrainOutages {
	v := s.Cluster.Snapshot()
	voters := slices.DeleteFunc(s.masters(), func(m object.Master) bool { return !m.Voter })
	remaining := slices.DeleteFunc(slices.Clone(voters), func(m object.Master) bool {
		return slices.ContainsFunc(without, func(node object.Ref) bool { return sharesMachine(v, m, node) })
	})
	if len(voters) < leastRedundantMasters || len(remaining) == len(voters) {
		return nil
	}
	works := make([]bool, len(remaining))
	var requests sync.WaitGroup
	for i, m := range remaining {
		requests.Go(func() { works[i] = s.isWorking(ctx, m) })
	}
	requests.Wait()
	o := object.DrainOutage{Masters: true, Majority: true, Least: len(voters)/2 + 1}
	for i, m := range remaining {
		if works[i] {
			o.Ready++
		} else {
			o.Silent = append(o.Silent, m.Name)
		}
	}
	if o.Ready >= o.Least {
		return nil
	}
	return object.DrainOutages{o}
}

// isWorking reports whether a master leads or keeps up with the leader.
func (s *Server) isWorking(ctx context.Context, m object.Master) bool {
	if m.Name == s.Name {
		return s.health() == nil
	}
	status, _, err := s.askHealth(ctx, m)
	return err == nil && status == http.StatusOK
}

// sharesMachine reports whether a master has the name or the address of a node. Loopback addresses do not count,
// because all simulated machines have them.
func sharesMachine(v *state.Snapshot, m object.Master, node object.Ref) bool {
	if m.Name == node.Name {
		return true
	}
	n, ok := state.Find[*object.Node](v, node)
	if !ok {
		return false
	}
	masterHost, _, _ := net.SplitHostPort(m.API)
	nodeHost, _, err := net.SplitHostPort(n.Status.Address)
	return err == nil && nodeHost == masterHost && !isLocal(nodeHost)
}
