package network

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestJobsHaveStableNamesInTheirSubdomain(t *testing.T) {
	for subdomain, want := range map[string]string{"workers": "train-2", "other": ""} {
		svc := virtual("workers", "headless")
		p := &object.Pod{
			Meta:   object.Meta{Kind: object.KindPod, Namespace: "default", Name: "train-7-2", Labels: svc.Spec.Selector},
			Spec:   object.PodSpec{Node: "n1", Ordinal: 2, Pod: &object.PodTemplate{Subdomain: subdomain}},
			Status: object.PodStatus{Phase: object.PodRunning, Ready: true, Address: "10.78.0.2"},
		}
		p.Owner = object.Ref{Kind: object.KindJob, Namespace: "default", Name: "train"}
		r, err := Endpoints{}.Reconcile(state.Load(1, []object.Object{svc, p}).Snapshot(), svc.Ref(), time.Unix(0, 0))
		if err != nil {
			t.Fatal(err)
		}
		if got := r.Changes.Changes[0].Object.Object.(*object.Endpoints).Spec.Ready; len(got) != 1 || got[0].Hostname != want {
			t.Errorf("subdomain %s: got %+v, want the host name %q", subdomain, got, want)
		}
	}
}
