package monitoring

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// addSetWithoutPrimary adds a stateful set whose only member is a replica, and a service for its primary.
func (w *world) addSetWithoutPrimary() {
	named := func(kind object.Kind) object.Meta { return object.Meta{Kind: kind, Namespace: "shop", Name: "db"} }
	set := &object.StatefulSet{Meta: named(object.KindStatefulSet), Spec: object.StatefulSetSpec{Replicas: 1}}
	set.Spec.Pod.Containers = []object.Container{{Name: "db", Primary: &object.PrimaryProbe{}}}
	set.Status.Rollout.Phase, set.Status.Rollout.Ready = object.RolloutStable, 1
	set.Status.NoPrimarySince = w.ago(time.Hour)
	pod := w.pods[0].Clone().(*object.Pod)
	pod.Name, pod.Owner, pod.Labels = "db-0", set.Ref(), map[string]string{"app": "db"}
	service := &object.Service{Meta: named(object.KindService), Spec: object.ServiceSpec{Selector: pod.Labels, Role: object.ServiceRolePrimary}}
	w.more = append(w.more, set, pod, service, &object.Endpoints{Meta: named(object.KindEndpoints)})
}
