package dashboard

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestServiceWithoutAPrimary(t *testing.T) {
	for cause, status := range map[string]object.PodStatus{
		"The primary probe passes on no member of stateful_set.db": {Phase: object.PodRunning, Ready: true},
		"The primary db-0 is running, but not ready":               {Phase: object.PodRunning, Primary: true, PrimaryIndex: 7},
		"The primary db-0 on n1 is lost, and no other member":      {Phase: object.PodLost, Primary: true, PrimaryIndex: 7},
	} {
		set := &object.StatefulSet{Meta: meta(object.KindStatefulSet, "db")}
		set.Spec.Pod.Containers = []object.Container{{Primary: &object.PrimaryProbe{}}}
		pod := &object.Pod{Meta: meta(object.KindPod, "db-0"), Spec: object.PodSpec{Node: "n1"}, Status: status}
		pod.Owner, pod.Labels = set.Ref(), map[string]string{"app": "db"}
		service := &object.Service{Meta: meta(object.KindService, "db"), Spec: object.ServiceSpec{Selector: pod.Labels, Role: object.ServiceRolePrimary}}
		s := newShop()
		s.Objects = append(s.Objects, set, pod, service, &object.Endpoints{Meta: meta(object.KindEndpoints, "db")})
		if got := s.problemsText(); !strings.Contains(got, "failing: service.db in shop has no primary\n  "+cause) {
			t.Errorf("the problems lack %q:\n%s", cause, got)
		}
	}
}
