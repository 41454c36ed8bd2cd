package object

import (
	"iter"
	"slices"
	"testing"
)

func TestHostPortDoesNotTakeTheAPIOfANode(t *testing.T) {
	node := &Node{Meta: Meta{Kind: KindNode, Name: "n1"}, Status: NodeStatus{Address: "192.0.2.1:7402"}}
	for port, want := range map[int]int{7402: 1, 7403: 0} {
		web := &Deployment{Meta: Meta{Kind: KindDeployment, Namespace: "default", Name: "web"}}
		web.Spec.Pod.Containers = []Container{{Name: "main", Ports: []ContainerPort{{Name: "http", Port: 80, Protocol: "tcp", HostPort: port}}}}
		objects := map[Kind][]Object{KindNode: {node}, KindDeployment: {web}}
		got := IngressPortConflicts(func(k Kind) iter.Seq[Object] { return slices.Values(objects[k]) }, func(r Ref) bool { return r == web.Ref() })
		if len(got) != want {
			t.Errorf("host port %d has the conflicts %v, want %d", port, got, want)
		}
	}
}
