package plan

import "github.com/berthdev/berth/cluster/object"

// Origin describes a configuration that does not name its stack, so that the stack has the name of
// the directory. The masters refuse a request with an Origin if the stack of that name evidently
// came from another configuration. A request without one means the stack that it names.
type Origin struct {
	Source object.Source `json:"source"`
	// Blocks are the addresses of the configuration's resource and module blocks, for requests that
	// do not contain its objects.
	Blocks []string `json:"blocks,omitempty"`
}

// DropOrigin removes from a request what masters of format 2 do not know of its configuration, and
// reports whether there was any. The parts of the request are replaced, not modified.
func (r *Request) DropOrigin() (dropped bool) {
	for _, part := range []**Desired{&r.Desired, &r.Ownership} {
		if *part == nil {
			continue
		}
		d := **part
		if older := object.As(d.Source, 2); d.Origin != nil || older != d.Source {
			d.Origin, d.Source = nil, older
			*part, dropped = &d, true
		}
	}
	if r.Revision != nil && r.Revision.Origin != nil {
		to := *r.Revision
		to.Origin = nil
		r.Revision, dropped = &to, true
	}
	return dropped
}
