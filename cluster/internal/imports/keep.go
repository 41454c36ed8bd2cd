package imports

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	checkPeriod   = time.Second
	retryPeriod   = 30 * time.Second // after an image could not get enough copies
	collectPeriod = 10 * time.Minute
	// freshTime is how long nodes keep an image that nothing refers to, even if their disks are nearly full.
	freshTime = 24 * time.Hour
	// untaggedTime is how long an unused record without a tag stays. It is the default lifetime of a saved plan.
	untaggedTime = 7 * 24 * time.Hour
)

// Keep replaces lost copies and deletes unused records until ctx ends.
func (s *Service) Keep(ctx context.Context) {
	check, collect := time.NewTicker(checkPeriod), time.NewTicker(collectPeriod)
	defer check.Stop()
	defer collect.Stop()
	paused := map[object.Ref]time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-check.C:
			maps.DeleteFunc(paused, func(_ object.Ref, until time.Time) bool { return s.Now().After(until) })
			s.replicate(ctx, paused)
		case <-collect.C:
			if err := s.collect(ctx); err != nil {
				s.Log.Warn("cannot delete unused image records", "error", err)
			}
		}
	}
}

// safeHolders returns the nodes of a record whose copies count. A drained node may be about to leave.
func safeHolders(v *state.Snapshot, r *object.ImageRecord) []*object.Node {
	return slices.DeleteFunc(recorded(v, r.Spec), func(n *object.Node) bool {
		return n.Spec.Drain || n.Status.Condition != object.NodeReady || !has(n, r.Spec)
	})
}

// replicate copies the needed images that have too few holders, and pauses the records for which that has not helped.
func (s *Service) replicate(ctx context.Context, paused map[object.Ref]time.Time) {
	v := s.State()
	uses := sync.OnceValue(func() map[object.Ref]Use { return usesOfRecords(v) })
	candidates := sync.OnceValue(func() []*object.Node {
		keepers, _ := readyNodes(v)
		return slices.DeleteFunc(keepers, func(n *object.Node) bool { return n.Spec.Drain })
	})
	var due []*object.ImageRecord
	for r := range v.ImportedImages() {
		switch n := len(safeHolders(v, r)); {
		case n >= copies || !paused[r.Ref()].IsZero() || n >= len(candidates()):
		case len(Peers(v, r.Spec)) > 0 && (s.Now().Sub(r.Spec.Time) < freshTime || uses()[r.Ref()] != Use{}):
			due = append(due, r)
		default:
			paused[r.Ref()] = s.Now().Add(retryPeriod)
		}
	}
	for i, err := range each(len(due), func(i int) error { return s.addCopies(ctx, v, due[i], candidates()) }) {
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("cannot copy an imported image", "image", due[i].Spec.Names()[0], "error", err)
			paused[due[i].Ref()] = s.Now().Add(retryPeriod)
		}
	}
}

func (s *Service) addCopies(ctx context.Context, v *state.Snapshot, r *object.ImageRecord, candidates []*object.Node) error {
	holders, c := safeHolders(v, r), object.ImageCopy{Image: r.Spec, Peers: Peers(v, r.Spec)}
	candidates = slices.DeleteFunc(slices.Clone(candidates), func(n *object.Node) bool { return slices.Contains(holders, n) })
	var results results
	names := namesOf(spread(candidates, holders, r.Spec, func(n *object.Node) error {
		return results.add(n.Name, s.Nodes.Store(ctx, n.Name, c, strings.NewReader("")))
	}))
	for _, name := range r.Spec.Import.Nodes { // a lost node may come back with its copy
		if n, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: name}); ok && has(n, r.Spec) && len(names) < copies && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	err := s.Propose(ctx, "image copied", func(v *state.Snapshot, c *object.Changeset) error {
		if was, ok := state.Find[*object.ImageRecord](v, r.Ref()); ok && was.Version == r.Version && !slices.Equal(names, was.Spec.Import.Nodes) {
			next := edited(was)
			next.Spec.Import.Nodes = names
			c.Update(was, next)
		}
		return nil
	})
	for _, item := range results.sorted() {
		if item.Error != nil {
			err = errors.Join(err, fmt.Errorf("node %s: %w", item.Node, item.Error))
		}
	}
	return err
}

// collect deletes the records that nothing refers to, and that no plan could use any more. It leaves their blobs to the
// garbage collection of the nodes.
func (s *Service) collect(ctx context.Context) error {
	return s.Propose(ctx, "image unused", func(v *state.Snapshot, c *object.Changeset) error {
		uses := sync.OnceValue(func() map[object.Ref]Use { return usesOfRecords(v) })
		for r := range state.All[*object.ImageRecord](v, object.KindImageRecord) {
			if expired(v, r, c.Time.Sub(r.Spec.Time)) && uses()[r.Ref()] == (Use{}) {
				c.Delete(r)
			}
		}
		return nil
	})
}

func expired(v *state.Snapshot, r *object.ImageRecord, age time.Duration) bool {
	switch {
	case age < freshTime:
		return false
	case !NamespaceExists(v, r.Spec.Namespace):
		return true
	case r.Spec.Import == nil || len(r.Spec.Import.Tags) == 0:
		return age > untaggedTime
	}
	return !slices.ContainsFunc(slices.Collect(state.All[*object.Node](v, object.KindNode)), func(n *object.Node) bool { return has(n, r.Spec) })
}

// NamespaceExists reports whether images can be imported into a namespace, which is empty for the whole cluster.
func NamespaceExists(v *state.Snapshot, namespace string) bool {
	_, exists := v.Get(object.Ref{Kind: object.KindNamespace, Name: namespace})
	return exists || namespace == "" || namespace == object.DefaultNamespace
}
