package controller

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/podtemplate"
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/controller/internal/revision"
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
	return append([]Input{{Kind: object.KindConfigMap, Keys: readers}, {Kind: object.KindSecret, Keys: readers}}, revision.ReleaseInputs(kind)...)
}

// wantedVersion returns the version that the pods of a workload should have now, and the one that
// its specification declares. The two differ while the workload waits for its wave. declared is ""
// if something that the pods read is missing; problem says what.
func wantedVersion(w *reconcile.Work, o object.Workload, status *object.RolloutStatus, t object.PodTemplate, restarted time.Time) (wanted, declared string, problem *reconcile.Failure) {
	r, _ := o.Rollout()
	found, problem := podtemplate.Resolve(w.State, o.Head().Namespace, &t)
	if problem != nil {
		return r.Status.Set, "", problem
	}
	if st := r.Status; st.Set == "" && st.Reason == object.ReasonConfig && st.Observed == o.Head().Version && revision.WaitsForWave(w.State, o) {
		return "", "", &reconcile.Failure{Reason: st.Reason, Message: st.Message} // it would start a version that is about to be replaced
	}
	declared = declaredVersion(w.State, o, status, t, restarted, &found)
	if declared != r.Status.Set && r.Status.Set != "" && r.Status.Observed == o.Head().Version && revision.HoldsVersion(w.State, o) {
		return r.Status.Set, declared, nil
	}
	return declared, declared, nil
}

// declaredVersion returns the version of a template with what it reads. It completes found and the status that the
// controller is going to write; see Reads.AddLoginVersion.
func declaredVersion(v *state.Snapshot, o object.Workload, status *object.RolloutStatus, t object.PodTemplate, restarted time.Time, found *podtemplate.Reads) string {
	version := func(reads map[string]string) string {
		t.Reads = reads
		return versionDigest(t, restarted)
	}
	found.AddLoginVersion(v, o, status, version)
	return version(found.Rolling)
}

// versionDigest identifies a version of a workload by its template and its last restart.
func versionDigest(t object.PodTemplate, restarted time.Time) string {
	return object.Digest(struct {
		Pod       object.PodTemplate
		Restarted time.Time
	}{t, restarted.UTC()})
}
