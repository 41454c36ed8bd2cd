package imagepin

import (
	"cmp"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// tagContent is a digest that a tag stood for.
type tagContent struct {
	digest  string
	seen    time.Time // when the tag was last known to stand for it
	started time.Time // of a container that runs it
}

// newestContents returns, for each image that containers run, the digest that its tag stood for last.
// The start of a pinned container does not show that: its pin may be much older, and during a restart
// its workload has another pin already.
func newestContents(v *state.Snapshot, containers []running) map[string]string {
	if len(containers) == 0 {
		return nil
	}
	planned := planTimes(v)
	newest := map[string]tagContent{}
	workloads := map[object.Ref]pinning{} // by the owner of a pod
	for _, r := range containers {
		w, ok := workloads[r.pod.Owner]
		if !ok {
			w = pinningOf(v, r.pod.Owner)
			workloads[r.pod.Owner] = w
		}
		c := tagContent{digest: r.digest, seen: r.started, started: r.started}
		if pin := w.pins[r.image]; pin != "" {
			c.digest, c.seen = pin, w.restarted
		} else if t := v.Template(r.pod); t != nil && t.Images[r.image] != "" {
			c.seen = time.Time{}
		}
		if at := planned[stackPin{r.pod.Stack, r.image, c.digest}]; at.After(c.seen) {
			c.seen = at
		}
		if have, ok := newest[r.image]; !ok || cmp.Or(c.seen.Compare(have.seen), c.started.Compare(have.started)) > 0 {
			newest[r.image] = c
		}
	}
	out := make(map[string]string, len(newest))
	for image, c := range newest {
		out[image] = c.digest
	}
	return out
}

// pinning has the current pins of a workload, and when a restart last renewed them.
type pinning struct {
	pins      map[string]string
	restarted time.Time
}

// pinningOf returns the pinning of the workload that a pod's owner is, or belongs to.
func pinningOf(v *state.Snapshot, owner object.Ref) pinning {
	for o, ok := v.Get(owner); ok; o, ok = v.Get(o.Head().Owner) {
		if w, ok := o.(object.Workload); ok {
			if r, ok := w.Rollout(); ok {
				return pinning{object.PinsOf(o), *r.Restarted}
			}
		}
	}
	return pinning{}
}

// stackPin is a digest to which a stack has pinned an image.
type stackPin struct{ stack, image, digest string }

// planTimes returns when each pin was last made by an apply. Revisions that lead back
// bring earlier pins, and do not count.
func planTimes(v *state.Snapshot) map[stackPin]time.Time {
	out := map[stackPin]time.Time{}
	for rev := range state.All[*object.Revision](v, object.KindRevision) {
		for image, digest := range rev.Spec.Images {
			if key := (stackPin{rev.Spec.Stack, image, digest}); rev.Spec.Target == 0 && rev.Spec.Time.After(out[key]) {
				out[key] = rev.Spec.Time
			}
		}
	}
	return out
}
