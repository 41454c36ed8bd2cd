package api

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// movedValues returns the plain texts of the sensitive variables that controllers have written into the
// instances that a plan moves, by digest. They have to be encrypted again for the new names, and no
// configuration has them.
func (s *Server) movedValues(v *state.Snapshot, p *object.Plan) (map[string]string, error) {
	out := map[string]string{}
	for i := range p.Changes {
		was, ok := state.Find[*object.Instance](v, p.Changes[i].From)
		if !ok {
			continue
		}
		for name, sealed := range was.Spec.ControlledSecrets {
			text, err := s.Keys.Reveal(was.Ref(), name, sealed)
			if err != nil {
				return nil, err
			}
			out[sealed.Digest] = text
		}
	}
	return out, nil
}
