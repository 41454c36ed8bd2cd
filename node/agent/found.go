package agent

import "github.com/berthdev/berth/cluster/object"

// finder is a Storage that can list the data that it has.
type finder interface {
	Found(classes []*object.VolumeClass) []object.FoundVolume
}

// reportFound reports data for which the masters have given this node no volume, such as that of volumes
// which are newer than a restored snapshot of the cluster. They ignore what they know by now.
func (k *volumes) reportFound(classes []*object.VolumeClass) {
	storage, ok := k.a.cfg.Storage.(finder)
	if !ok || !k.a.reports.knows(object.FoundVolumesSince) {
		return
	}
	known := map[string]bool{}
	k.mu.Lock()
	for _, v := range k.all {
		known[v.object.Spec.Source.ID] = true
	}
	k.mu.Unlock()
	var unknown []object.FoundVolume
	for _, x := range storage.Found(classes) {
		if !known[x.Source.ID] {
			unknown = append(unknown, x)
		}
	}
	k.a.reports.putFound(unknown)
}

// rescan makes the node look for unknown data at once, because the masters may have lost volumes.
func (k *volumes) rescan() {
	k.mu.Lock()
	k.scanDue = true
	k.mu.Unlock()
	k.kick()
}
