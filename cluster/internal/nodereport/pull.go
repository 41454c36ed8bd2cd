package nodereport

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// reportedPull returns the image pull that a node reports; nil if it was deleted or is for another node.
func reportedPull(v *state.Snapshot, node string, r object.ImagePullReport) *object.ImagePull {
	if x, ok := state.Find[*object.ImagePull](v, r.Ref); ok && x.Created == r.Created && x.Spec.Node == node {
		return x
	}
	return nil
}

// reportPull updates the status of an image pull that has not succeeded yet.
func reportPull(t *eventRecorder, node string, r object.ImagePullReport) {
	x := reportedPull(t.v, node, r)
	if x == nil || x.Status.Done {
		return
	}
	st := r.Status
	if st.Since = x.Status.Since; st.Done || st.Reason != "" && x.Status.Reason == "" {
		st.Since = t.c.Time
	}
	if st.Reason != "" && st.Reason != x.Status.Reason {
		t.record(x.Spec.For, "warning", st.Reason, "node "+node+": "+st.Message)
	}
	if st != x.Status {
		t.c.SetStatus(x, &st)
	}
}
