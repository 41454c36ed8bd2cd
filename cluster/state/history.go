package state

import "github.com/berthdev/berth/cluster/object"

// uptimeSpec returns the record that holds the history, which is zero if there is none.
func (v *Snapshot) uptimeSpec() *object.UptimeSpec {
	if u, ok := Find[*object.Uptime](v, object.Ref{Kind: object.KindUptime, Name: object.UptimeName}); ok {
		return &u.Spec
	}
	return &object.UptimeSpec{}
}

// History returns the history that the state belongs to.
func (v *Snapshot) History() object.History { return v.uptimeSpec().History }

// Recovery returns the cluster's last recovery, or nil.
func (v *Snapshot) Recovery() *object.Recovery { return v.uptimeSpec().Recovery }

// Resync returns the step of a node after a recovery, or "" if it is done or does not exist.
func (v *Snapshot) Resync(node string) object.Resync {
	if n, ok := Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: node}); ok {
		return n.Status.Resync
	}
	return ""
}
