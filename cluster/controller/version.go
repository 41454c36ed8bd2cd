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

// findVersions sets the version that the pods of a set should have now, and the one that its specification declares.
// The two differ while the set waits for its wave. The failure says what the pods cannot read.
func (s *setRollout) findVersions(t object.PodTemplate, restarted time.Time) *reconcile.Failure {
	r, _ := s.of.Rollout()
	st := r.Status
	s.version = st.Set
	found, problem := podtemplate.Resolve(s.State, s.of.Head().Namespace, &t)
	if problem != nil {
		return problem
	}
	observed := st.Observed == s.of.Head().Version
	if st.Set == "" && st.Reason == object.ReasonConfig && observed && revision.WaitsForWave(s.State, s.of) {
		return &reconcile.Failure{Reason: st.Reason, Message: st.Message} // it would start a version that is about to be replaced
	}
	s.declared, s.pins = declaredVersion(s.State, s.of, s.rollout, t, restarted, &found)
	if held := s.declared != st.Set && st.Set != "" && observed && revision.HoldsVersion(s.State, s.of); !held {
		s.version = s.declared
	}
	return nil
}

// declaredVersion returns the version of a template with what it reads. A version that the workload already has is
// still the declared one if only keys have changed that its pods do not receive. pins then has the earlier contents
// from which its digest was computed.
//
// It completes found and the status that the controller is going to write; see Reads.AddLoginVersion.
func declaredVersion(v *state.Snapshot, o object.Workload, status *object.RolloutStatus, t object.PodTemplate, restarted time.Time, found *podtemplate.Reads) (digest string, pins map[string]string) {
	version := func(reads map[string]string) string {
		t.Reads = reads
		return versionDigest(t, restarted)
	}
	found.AddLoginVersion(v, o, status, version)
	digest = version(found.Rolling)
	if len(found.Rolling) == 0 {
		return digest, nil
	}
	stored := storedVersions(v, o, status)
	if slices.ContainsFunc(stored, func(x storedVersion) bool { return x.digest == digest && x.rank < rankOther }) {
		return digest, nil
	}
	for _, x := range stored {
		if reads, kept, ok := found.Keep(v, o.Head().Namespace, x.template); ok && version(reads) == x.digest {
			return x.digest, kept
		}
	}
	return digest, nil
}

// storedVersion is a version of a workload with a template that pins what it reads.
type storedVersion struct {
	digest   string
	template *object.PodTemplate
	rank     int
}

// Several versions may give pods the same values, because releases before format 5 rolled for every key. The lowest rank
// replaces the fewest pods.
const (
	rankWanted = iota
	rankProven
	rankOther
)

// storedVersions returns the versions of a workload whose templates are known, ordered by rank.
func storedVersions(v *state.Snapshot, o object.Workload, status *object.RolloutStatus) (out []storedVersion) {
	add := func(name, digest string, t *object.PodTemplate) {
		x := storedVersion{digest: digest, template: t, rank: rankOther}
		switch name {
		case status.Set:
			x.rank = rankWanted
		case status.Proven:
			x.rank = rankProven
		}
		out = append(out, x)
	}
	if o.Ref().Kind.Owns() == object.KindReplicaSet {
		for owned := range v.Owned(o.Ref()) {
			if set, ok := owned.(*object.ReplicaSet); ok {
				add(set.Name, set.Annotations[object.AnnotationVersion], &set.Spec.Pod)
			}
		}
	} else {
		for _, p := range podOfEachVersion(v.PodSet(o.Ref())) {
			if digest, t := p.Annotations[object.AnnotationVersion], v.Template(p); t != nil {
				add(digest, digest, t)
			}
		}
	}
	if set, ok := o.(*object.StatefulSet); ok {
		if kept, ok := state.Find[*object.Template](v, object.Ref{Kind: object.KindTemplate, Namespace: set.Namespace, Name: set.Status.Kept}); ok {
			add(status.Proven, status.Proven, &kept.Spec)
		}
	}
	slices.SortStableFunc(out, func(a, b storedVersion) int { return a.rank - b.rank })
	return out
}

// podOfEachVersion returns the first pod of each version, without visiting all pods.
func podOfEachVersion(pods state.PodSet) (first []*object.Pod) {
	seen := map[string]bool{}
	isNew := func(p *object.Pod) bool { return !seen[p.Annotations[object.AnnotationVersion]] }
	for more := true; more; {
		more = false
		for p := range pods.Like(state.AnyPod, isNew) {
			seen[p.Annotations[object.AnnotationVersion]] = true
			first = append(first, p)
			more = true
			break
		}
	}
	return first
}

// Rolls reports whether the change of a config map or secret that a template reads gives its pods a new version.
// before is nil for a new object.
func Rolls(t *object.PodTemplate, before, after object.Object) bool {
	return podtemplate.Rolls(t, before, after)
}

// ReceivesChange reports whether the change of a config map or secret that a template reads concerns a key that
// reaches one of its containers. before is nil for a new object.
func ReceivesChange(t *object.PodTemplate, before, after object.Object) bool {
	return podtemplate.ReceivesChange(t, before, after)
}

// versionDigest identifies a version of a workload by its template and its last restart.
func versionDigest(t object.PodTemplate, restarted time.Time) string {
	return object.Digest(struct {
		Pod       object.PodTemplate
		Restarted time.Time
	}{t, restarted.UTC()})
}
