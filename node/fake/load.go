package fake

import "github.com/berthdev/berth/cluster/object"

// load returns what the running pods use according to the script. The node's ingress receives no requests.
func (n *Node) load() *object.Load {
	n.mu.Lock()
	defer n.mu.Unlock()
	load := &object.Load{Ingress: true}
	for ref, p := range n.pods {
		if p.status.Phase != object.PodRunning || p.spec == nil {
			continue
		}
		x := object.PodLoad{Namespace: ref.Namespace, Name: ref.Name, Created: p.created}
		for i := range p.spec.Containers {
			b, scripted := n.script[p.spec.Containers[i].Image]
			if !scripted {
				b = n.script[""]
			}
			x.Used = x.Used.Add(b.Uses)
		}
		load.Pods = append(load.Pods, x)
	}
	return load
}
