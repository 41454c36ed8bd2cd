package controller

import (
	"cmp"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// versionInputs returns the inputs that wake a controller because its workloads may have a new
// version although they were not written: config maps and secrets that they read, and revisions and
// jobs that they waited for.
func versionInputs(kind object.Kind) []Input {
	readers := func(v *state.Snapshot, e state.Event) []object.Ref {
		if e.Op == object.OpUpdate && object.ContentDigest(e.Before) == object.ContentDigest(e.After) && object.ReloadOf(e.Before) == object.ReloadOf(e.After) {
			return nil
		}
		return slices.Collect(v.Readers(e.Ref, kind))
	}
	return []Input{
		{Kind: object.KindConfigMap, Keys: readers},
		{Kind: object.KindSecret, Keys: readers},
		{Kind: object.KindRevision, Keys: func(_ *state.Snapshot, e state.Event) []object.Ref {
			before, _ := e.Before.(*object.Revision)
			after, _ := e.After.(*object.Revision)
			if before == nil || after == nil || before.Status.Phase.Final() || !after.Status.Phase.Final() {
				return nil
			}
			opened := make(map[object.Ref]bool, len(after.Status.Opened))
			for _, r := range after.Status.Opened {
				opened[r] = true
			}
			var keys []object.Ref // workloads that waited for a wave that will not open any more: see waitsForWave
			for i := range after.Spec.Changes {
				if c := &after.Spec.Changes[i]; c.Ref.Kind == kind && c.Wave >= after.Status.Wave && !opened[c.Ref] {
					keys = append(keys, c.Ref)
				}
			}
			for _, p := range after.Spec.Promise { // or that its minimum availability has held
				if p.Workload.Kind == kind && (!opened[p.Workload] || after.Status.Phase == object.RevisionSuperseded) {
					keys = append(keys, p.Workload)
				}
			}
			if r := after.Status.Object; r.Kind == kind && after.Status.Reason == object.ReasonPromise { // or its majority
				keys = append(keys, r)
			}
			return keys
		}},
		{Kind: object.KindJob, Keys: jobDone(kind)},
	}
}

// mustKeepVersion reports whether a workload has to keep its version although what it reads has
// changed: its wave has not opened, or a job that it depends on has not succeeded.
func (w *work) mustKeepVersion(o object.Object) bool {
	return w.waitsForWave(o) || dependsOnUnfinishedJob(w.v, o)
}

// waitsForWave reports whether the current revision changes the workload in a wave that has not
// opened yet. A workload without a stack may be about to be imported by any revision.
func (w *work) waitsForWave(o object.Object) bool {
	changesLater := func(rev *object.Revision) bool {
		for i := range rev.Spec.Changes {
			if c := &rev.Spec.Changes[i]; c.Wave >= rev.Status.Wave && c.Ref == o.Ref() {
				return !changesOnlyOwnership(c) && !slices.Contains(rev.Status.Opened, cmp.Or(c.To, c.Ref))
			}
		}
		return false
	}
	if stack := o.Head().Stack; stack != "" {
		rev, ok := w.v.NewestRevision(stack)
		return ok && !rev.Status.Phase.Final() && changesLater(rev)
	}
	return slices.ContainsFunc(openRevisions(w.v), func(key object.Ref) bool {
		rev, _ := state.Find[*object.Revision](w.v, key)
		return changesLater(rev)
	})
}

// wantedVersion returns the version that the pods of a workload should have now, and the one that
// its specification declares. The two differ while the workload waits for its wave. declared is ""
// if something that the pods read is missing; problem says what.
func (w *work) wantedVersion(o object.Workload, t object.PodTemplate, restarted time.Time) (wanted, declared string, problem *failure) {
	r, _ := o.Rollout()
	found, problem := resolveReads(w.v, o.Head().Namespace, &t)
	if problem != nil {
		return r.Status.Set, "", problem
	}
	t.Reads = found.rolling
	declared = versionDigest(t, restarted)
	if declared != r.Status.Set && r.Status.Set != "" && r.Status.Observed == o.Head().Version && w.mustKeepVersion(o) {
		return r.Status.Set, declared, nil
	}
	return declared, declared, nil
}

// versionDigest identifies a version of a workload by its template and its last restart.
func versionDigest(t object.PodTemplate, restarted time.Time) string {
	return object.Digest(struct {
		Pod       object.PodTemplate
		Restarted time.Time
	}{t, restarted.UTC()})
}
