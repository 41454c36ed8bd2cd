package api

import "github.com/berthdev/berth/cluster/object"

// RuleNames returns the names of the rules of the admission chain, in order.
func RuleNames() []string {
	var names []string
	for _, r := range rules {
		names = append(names, r.name)
	}
	return names
}

// SealUnchecked seals a plan without the checks of planning, as if it had been made in a state in which
// they passed.
func (s *Server) SealUnchecked(p *object.Plan) (err error) {
	p.Cluster = s.Keys.Cluster()
	p.Seal, err = s.Keys.Sign(s.sealed(p))
	return err
}
