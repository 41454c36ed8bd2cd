package api

import (
	"context"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/internal/planning"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// voters returns the voting masters with the nodes on their machines. It asks those that Raft considers alive, because
// Raft takes seconds to notice a power cut.
func (s *Server) voters(ctx context.Context, v *state.Snapshot) []planning.Master {
	masters := slices.DeleteFunc(s.masters(), func(m object.Master) bool { return !m.Voter })
	voters := make([]planning.Master, len(masters))
	var requests sync.WaitGroup
	for i, m := range masters {
		voters[i].Name = m.Name
		for n := range v.List(object.KindNode) {
			if sharesMachine(v, m, n.Ref()) {
				voters[i].Nodes = append(voters[i].Nodes, n.Ref().Name)
			}
		}
		requests.Go(func() { voters[i].Down = !m.Alive || !s.isWorking(ctx, m) })
	}
	requests.Wait()
	return voters
}
