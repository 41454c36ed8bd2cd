package lookup

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// ListVolumes returns the volumes of a namespace, or all. Older masters have none.
func ListVolumes(s *cli.Session, cl *client.Client, namespace string) ([]*object.PersistentVolume, error) {
	list, err := client.List[*object.PersistentVolume](s.Ctx, cl, object.KindVolume, client.ListOptions{Namespace: namespace})
	if object.IsCode(err, object.CodeNotFound) {
		return nil, nil
	}
	return list, err
}

// PodsByVolume returns the pods that mount volumes, by volume.
func PodsByVolume(s *cli.Session, cl *client.Client, namespace string) (map[object.Ref][]*object.Pod, error) {
	pods, err := client.List[*object.Pod](s.Ctx, cl, object.KindPod, client.ListOptions{Namespace: namespace, Rows: true})
	out := map[object.Ref][]*object.Pod{}
	for _, p := range pods {
		for i := range p.Spec.Volumes {
			ref := p.Spec.Volumes[i].Ref(p.Namespace)
			out[ref] = append(out[ref], p)
		}
	}
	return out, err
}

// VolumeArg names a volume.
type VolumeArg struct {
	cli.NamespaceFlags
	Volume string `arg:"" complete:"volume" help:"Name of the volume, such as db-0-data."`
}

// FindVolume returns the volume with a name. A destroyed volume is also found by its previous name, if
// no other volume has that now.
func FindVolume(s *cli.Session, cl *client.Client, a VolumeArg) (*object.PersistentVolume, error) {
	ref, err := ParseRef(s, a.Volume, a.NamespaceFlags, object.KindVolume)
	if err != nil {
		return nil, err
	}
	if ref.Kind != object.KindVolume {
		return nil, &object.Error{Code: object.CodeInvalid, Ref: ref, Message: "is not a volume", Hint: "To see their names: berth volume list"}
	}
	list, err := ListVolumes(s, cl, ref.Namespace)
	if err != nil {
		return nil, err
	}
	var names []string
	var former []*object.PersistentVolume
	for _, x := range list {
		if x.Name == ref.Name {
			return x, nil
		}
		names = append(names, x.Name)
		if x.Spec.Was == ref.Name {
			former = append(former, x)
		}
	}
	if len(former) == 1 {
		return former[0], nil
	}
	e := object.Errorf(object.CodeNotFound, ref, "does not exist")
	e.Hint = object.DidYouMean(ref.Name, names)
	if len(former) > 1 {
		var all []string
		for _, x := range former {
			all = append(all, fmt.Sprintf("%s, destroyed %s", x.Name, x.CreatedAt.UTC().Format(time.RFC3339))) // it got this name then
		}
		e.Message, e.Hint = fmt.Sprintf("was the name of %d destroyed volumes", len(former)), "Choose one: "+strings.Join(all, "; ")
	}
	return nil, e
}

// AmountIn returns the size of a volume's data, or its limit if that has not been measured yet.
func AmountIn(x *object.PersistentVolume) string {
	if x.Status.Data.Measured.IsZero() {
		return "up to " + x.Spec.Size.Human()
	}
	return x.Status.Data.Used.Human()
}

// AwaitedNode returns which unavailable node a pod waits for, and what to do, or "".
func AwaitedNode(s *cli.Session, cl *client.Client, p *object.Pod) string {
	node, data := "", false
	if p.Holds() {
		node = p.Spec.Node
	}
	for i := range p.Spec.Volumes {
		x, err := client.Get[*object.PersistentVolume](s.Ctx, cl, p.Spec.Volumes[i].Ref(p.Namespace))
		if err == nil && p.Spec.Node == "" && x.Spec.Writer.Pod != "" {
			h, err := client.Get[*object.Pod](s.Ctx, cl, object.Ref{Kind: object.KindPod, Namespace: x.Namespace, Name: x.Spec.Writer.Pod})
			if err == nil && h.Created == x.Spec.Writer.Created && h.Holds() {
				return fmt.Sprintf("%s waits for %s, which %s may still write on %s, and that does not answer. If it is permanently off: %s.", p.Name, x.Ref().Address(), h.Name, h.Spec.Node, object.GiveUpNode(h.Spec.Node, x.OnDisk() != ""))
			}
		}
		if err != nil || x.OnDisk() == "" || node != "" && x.OnDisk() != node {
			continue
		}
		if node == "" {
			if n, err := ReadableNode(s, cl, x.OnDisk()); err != nil || n.Status.Condition != object.NodeLost {
				continue
			}
		}
		node, data = x.OnDisk(), true
	}
	if node == "" {
		return ""
	}
	return object.AwaitedNode([]string{p.Name}, node, data) + "."
}
