package podtemplate

import (
	"cmp"
	"maps"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// noLoginVersion is the LoginVersion of a workload whose versions have no entry for its registry_secret.
const noLoginVersion = "none"

// AddLoginVersion adds a constant for the registry_secret of a workload to r.Rolling, and records it in st. version
// returns the workload's version for some reads.
//
// Until format 3, a version included the digest of that secret. To leave it out would restart the pods at an upgrade, so
// each workload keeps the first digest for good, whatever becomes of the secret.
func (r *Reads) AddLoginVersion(v *state.Snapshot, o object.Workload, st *object.RolloutStatus, version func(reads map[string]string) string) {
	ref := object.Ref{Kind: object.KindSecret, Namespace: o.Head().Namespace, Name: o.Template().Credentials}
	if !o.Template().OnlyPullsWith(ref) {
		return
	}
	with := func(login string) map[string]string {
		if login == noLoginVersion {
			return r.Rolling
		}
		reads := map[string]string{ReadKey(ref): login}
		maps.Copy(reads, r.Rolling)
		return reads
	}
	if st.LoginVersion == "" {
		secret, _ := v.Get(ref)
		st.LoginVersion = cmp.Or(object.RollingDigest(secret), noLoginVersion)
		// The field is stored only once all masters are upgraded, and the secret may have changed by then.
		if running, t := runningVersion(v, o, st.Set); t != nil && version(with(t.Reads[ReadKey(ref)])) == running {
			st.LoginVersion = t.Reads[ReadKey(ref)]
		}
	}
	r.Rolling = with(st.LoginVersion)
}

// runningVersion returns the digest and the oldest stored template of the version that a status calls set.
func runningVersion(v *state.Snapshot, o object.Workload, set string) (string, *object.PodTemplate) {
	if rs, ok := state.Find[*object.ReplicaSet](v, object.Ref{Kind: object.KindReplicaSet, Namespace: o.Head().Namespace, Name: set}); ok {
		return rs.Annotations[object.AnnotationVersion], &rs.Spec.Pod
	}
	var oldest *object.Pod
	for p := range v.PodsOf(o.Ref()) {
		if p.Annotations[object.AnnotationVersion] == set && (oldest == nil || p.Created < oldest.Created) {
			oldest = p
		}
	}
	if oldest == nil {
		return "", nil
	}
	return set, v.Template(oldest)
}
