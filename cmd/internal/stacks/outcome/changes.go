package outcome

import (
	"github.com/berthdev/berth/cluster/object"
)

// openChange is a change of the superseded revision that is not known to be healthy yet.
type openChange struct {
	*object.RevisionChange
	at      object.Ref // the present name of its object, which a successor may have moved
	written bool
}

func (c openChange) loss(how string) Loss {
	return Loss{Ref: c.Ref, Address: c.Title(), Wave: c.Wave, How: how}
}

// Written returns a function that reports whether a revision has written one of its changes.
func Written(r *object.Revision) func(*object.RevisionChange) bool {
	opened := make(map[object.Ref]bool, len(r.Status.Opened))
	for _, ref := range r.Status.Opened {
		opened[ref] = true
	}
	return func(c *object.RevisionChange) bool { return opened[c.Ref] || passed(r, c.Wave) }
}

// passed reports whether a wave of a revision has become healthy.
func passed(r *object.Revision, wave int) bool {
	return wave < r.Status.Wave || r.Status.Phase == object.RevisionHealthy
}

// unfinished returns the changes of a revision whose waves have not become healthy.
func unfinished(r *object.Revision) []openChange {
	var out []openChange
	written := Written(r)
	for i := range r.Spec.Changes {
		// The delete of a move counts with the create of the new name.
		if c := &r.Spec.Changes[i]; c.To.IsZero() && !passed(r, c.Wave) {
			out = append(out, openChange{c, c.Ref, written(c)})
		}
	}
	return out
}

// unreadableWaves returns a loss for each wave that was never opened and of which the caller may
// read no change. Nothing can show that caller that a successor has made those changes.
func unreadableWaves(r *object.Revision) []Loss {
	readable := map[int]bool{}
	for i := range r.Spec.Changes {
		readable[r.Spec.Changes[i].Wave] = true
	}
	var out []Loss
	for wave := r.Status.Wave + 1; wave <= r.Spec.Waves; wave++ {
		if !readable[wave] {
			out = append(out, Loss{Wave: wave, How: Dropped})
		}
	}
	return out
}

// inherit returns the changes that are still open after a successor, and those that it has lost. A
// successor that the caller may not read is nil; it changes none of the caller's objects.
func inherit(open []openChange, next *object.Revision) (left []openChange, lost []Loss) {
	if next == nil {
		next = &object.Revision{}
	}
	changes := make(map[object.Ref]*object.RevisionChange, len(next.Spec.Changes))
	for i := range next.Spec.Changes {
		changes[next.Spec.Changes[i].Ref] = &next.Spec.Changes[i]
	}
	written := Written(next)
	for _, c := range open {
		x := changes[c.at]
		if x != nil && c.written && changes[x.To] != nil { // the object is moved with its pods
			x = changes[x.To]
		}
		switch {
		case x == nil && !c.written:
			lost = append(lost, c.loss(Dropped))
		case x == nil: // the first wave of the successor waits for it
			if !passed(next, 1) {
				left = append(left, c)
			}
		case c.keptBy(x, next):
			if written(x) {
				c.at, c.written = x.Ref, true
			}
			if !passed(next, x.Wave) {
				left = append(left, c)
			}
		case !c.written || written(x):
			lost = append(lost, c.loss(Replaced))
		default: // the successor may end before it overwrites the change
			left = append(left, c)
		}
	}
	return left, lost
}

// keptBy reports whether x, a change of the successor next, leaves the object as c wants it.
func (c openChange) keptBy(x *object.RevisionChange, next *object.Revision) bool {
	if c.Op == object.OpDelete || x.Op == object.OpDelete {
		return c.Op == x.Op && x.To.IsZero()
	}
	if c.After.IsZero() || x.After.IsZero() {
		return false
	}
	if c.written && x.Owns && !c.Owns {
		return true // only the name or the stack of the object changes
	}
	// Only an apply requests the run of a job, and other revisions end a run that is under way.
	if c.Runs && !x.Runs && (!c.written || next.Spec.Cause != "apply") {
		return false
	}
	want, got := c.After.Object, x.After.Object
	return (c.written || c.From == x.From) && want.Head().Stack == got.Head().Stack &&
		object.Equal(want, got) && object.SamePins(want, got) && hasDigests(want)
}

// hasDigests reports whether the sensitive values of an object can be compared. Callers who may not
// read digests see all such values as empty.
func hasDigests(o object.Object) bool {
	if secret, ok := o.(object.Confidential); ok {
		for _, v := range secret.SensitiveValues() {
			if v.Digest == "" {
				return false
			}
		}
	}
	return true
}
