package scheduler

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A directory of a node that was imported as a volume has two names: pods may still write it as a
// host_path. Those pods and the pods with the volume are kept apart like two writers of one volume.

// hostPathWriter returns a pod that writes the directory of an imported volume as a host_path; nil
// if there is none.
func (s *volumeState) hostPathWriter(x *object.PersistentVolume, p *object.Pod) *object.Pod {
	if !x.Spec.Source.Imported || x.Spec.Shared {
		return nil
	}
	for q := range s.v.PodsOn(x.Spec.Node) {
		if q.Ref() == p.Ref() || q.Over() && q.Status.Phase != object.PodLost {
			continue
		}
		if t := s.v.Template(q); t != nil && object.SameDirectory(t.WritesDirectories(), []string{x.Spec.Source.Path}) != "" {
			return q
		}
	}
	return nil
}

// importedVolumes returns the imported volumes that allow only one writer.
func (s *volumeState) importedVolumes() []*object.PersistentVolume {
	if s.dirs == nil {
		s.dirs = []*object.PersistentVolume{}
		for x := range state.All[*object.PersistentVolume](s.v, object.KindVolume) {
			if x.Spec.Source.Imported && !x.Spec.Shared {
				s.dirs = append(s.dirs, x)
			}
		}
	}
	return s.dirs
}

// nodesToAvoid returns the nodes on which pods write a directory as an imported volume that a
// waiting pod writes as a host_path.
func (s *volumeState) nodesToAvoid(p *object.Pod, dirs []string) []boundPod {
	var out []boundPod
	for _, x := range s.importedVolumes() {
		if object.SameDirectory(dirs, []string{x.Spec.Source.Path}) == "" {
			continue
		}
		for q := range s.v.PodsMounting(x.Ref()) {
			if q.Spec.Node != "" && q.Ref() != p.Ref() && !q.Over() && q.Writes(x.Name) {
				out = append(out, boundPod{q, x.Spec.Node})
				break
			}
		}
	}
	return out
}

// fitByDirectories returns which nodes the directories that a pod writes allow. The pod waits if no
// other node would do, or if a pod that has its directory is about to end.
func (s *volumeState) fitByDirectories(p *object.Pod, t *object.PodTemplate) fit {
	dirs := t.WritesDirectories()
	if len(dirs) == 0 {
		return fit{}
	}
	busy := s.nodesToAvoid(p, dirs)
	if len(busy) == 0 {
		return fit{}
	}
	var nodes []string
	for _, b := range busy {
		nodes = append(nodes, b.node)
	}
	slices.Sort(nodes)
	elsewhere := notOn(nodes, "directory "+dirs[0]+" is written by another pod")
	i := slices.IndexFunc(busy, func(b boundPod) bool { return b.pod.Spec.Stop })
	admits := t.NodeFilter(p.Owner.Kind)
	if i < 0 && slices.ContainsFunc(s.allNodes(), func(n *object.Node) bool {
		return admits(n) && (p.Spec.Within == nil || p.Spec.Within.Admits(n)) && elsewhere.admits(n)
	}) {
		return fit{limits: limits{elsewhere}}
	}
	b := busy[max(0, i)]
	return fit{waits: fmt.Sprintf("waits until pod %s on %s has ended: both write %s", b.pod.Name, b.node, dirs[0])}
}

// claimedPaths has the directories of a node that pods of this round will write.
type claimedPaths struct{ hostPath, imported []string }

// writtenPaths returns the directories of its node that a pod writes.
func (s *volumeState) writtenPaths(p *object.Pod) (mine claimedPaths) {
	if t := s.v.Template(p); t != nil {
		mine.hostPath = t.WritesDirectories()
	}
	for i := range p.Spec.Volumes {
		x, ok := state.Find[*object.PersistentVolume](s.v, p.Spec.Volumes[i].Ref(p.Namespace))
		if ok && !p.Spec.Volumes[i].ReadOnly && x.Spec.Source.Imported && !x.Spec.Shared {
			mine.imported = append(mine.imported, x.Spec.Source.Path)
		}
	}
	return mine
}

// directoryClaimed reports whether another pod of this round has claimed a directory that a pod
// writes on a node, by its other name.
func (s *volumeState) directoryClaimed(p *object.Pod, node string) bool {
	others, ok := s.claimedDirectories[node]
	if !ok {
		return false
	}
	mine := s.writtenPaths(p)
	return object.SameDirectory(mine.hostPath, others.imported) != "" || object.SameDirectory(mine.imported, others.hostPath) != ""
}

// claimDirectories claims the directories that a pod writes on a node for this round.
func (s *volumeState) claimDirectories(p *object.Pod, node string) {
	mine := s.writtenPaths(p)
	if len(mine.hostPath)+len(mine.imported) == 0 {
		return
	}
	if s.claimedDirectories == nil {
		s.claimedDirectories = map[string]claimedPaths{}
	}
	w := s.claimedDirectories[node]
	s.claimedDirectories[node] = claimedPaths{append(w.hostPath, mine.hostPath...), append(w.imported, mine.imported...)}
}
