package revision

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The stacks of a restore roll side by side, each with its own waves. A workload that reads a config map
// or secret of another one waits until that has been restored. It would otherwise roll twice, or fail
// for an object that is about to exist. A service likewise waits until its address and node ports are free.

// siblingPoll is how often a revision looks at another one of its restore, whose events do not wake it.
const siblingPoll = time.Second

// awaitedSibling returns the other revision of a restore that has yet to write what a change needs, or
// nil. Revisions that would wait for each other do not wait.
func (a *reconciler) awaitedSibling(c *object.RevisionChange) *object.Revision {
	first := a.siblings.writerOfNeeds(c)
	if first == nil || a.siblings.leadsBack(first, map[string]bool{}) {
		return nil
	}
	return first
}

// waitForSibling waits for a revision that has its own deadlines, or that names a person or node.
func (a *reconciler) waitForSibling(other *object.Revision) gate {
	if wait := WaitOf(&other.Status); wait != "" {
		a.waitOutside(wait, other.Status.Message)
	} else if a.waits.note == "" {
		a.waits.note = fmt.Sprintf("waits until %s has restored what this stack needs", other.Name)
	}
	return a.waitForTime(a.Now.Add(siblingPoll))
}

// siblings finds the revisions that were committed together with one.
type siblings struct {
	v       *state.Snapshot
	of      *object.Revision
	writers map[object.Ref]*object.Revision // of the contents and services that are not written yet; nil: not looked up
}

// writerOfNeeds returns the running revision of another stack that has yet to write something that the
// pods of a change read, or to free the address or a node port of its service; nil if there is none.
func (s *siblings) writerOfNeeds(c *object.RevisionChange) *object.Revision {
	if s.of.Spec.Cause != object.CauseRestore || c.After.IsZero() {
		return nil
	}
	var needs []object.Ref
	if t := object.TemplateOf(c.After.Object); t != nil {
		needs = t.ReadRefs(c.Ref.Namespace)
	} else if service, ok := c.After.Object.(*object.Service); ok {
		for _, claim := range service.Spec.Claims() {
			for holder := range s.v.ServicesClaiming(claim) {
				needs = append(needs, holder.Ref())
			}
		}
	}
	stack := c.After.Head().Stack
	for _, r := range needs {
		if o, ok := s.v.Get(r); ok && o.Head().Stack == stack {
			continue
		}
		if rev := s.writerOf(r); rev != nil && rev.Spec.Stack != stack {
			return rev
		}
	}
	return nil
}

func (s *siblings) writerOf(content object.Ref) *object.Revision {
	if s.writers == nil {
		s.writers = map[object.Ref]*object.Revision{}
		for _, key := range openRevisions(s.v) {
			rev, _ := state.Find[*object.Revision](s.v, key)
			if rev.Created != s.of.Created || rev.Status.Phase != object.RevisionRunning {
				continue
			}
			for _, c := range rev.Unwritten() {
				if object.ReloadOf(c.After.Object) != "" || c.Ref.Kind == object.KindService {
					s.writers[c.Ref] = rev
				}
			}
		}
	}
	return s.writers[content]
}

// leadsBack reports whether the open wave of a revision waits, directly or not, for the one of s.
func (s *siblings) leadsBack(rev *object.Revision, seen map[string]bool) bool {
	if rev.Name == s.of.Name {
		return true
	}
	if seen[rev.Name] {
		return false
	}
	seen[rev.Name] = true
	return slices.ContainsFunc(rev.Unwritten(), func(c *object.RevisionChange) bool {
		next := s.writerOfNeeds(c)
		return c.Wave <= rev.Status.Wave && next != nil && s.leadsBack(next, seen)
	})
}
