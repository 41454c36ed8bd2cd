package volumes

import "github.com/berthdev/berth/cluster/object"

// SupersedingStorage is a Storage that can record that a copy of data is outdated.
type SupersedingStorage interface {
	MarkSuperseded(v *object.VolumeSource) error
}

// markLeftover records on the node's disk that the data of a leftover is no longer that of its volume.
func (k *Manager) markLeftover(x *object.PersistentVolume) {
	storage, ok := k.cfg.Storage.(SupersedingStorage)
	if !ok || !x.Spec.Leftover {
		return
	}
	if err := storage.MarkSuperseded(&x.Spec.Source); err != nil {
		k.cfg.Log.Warn("cannot mark the data of a leftover as outdated; retrying", "volume", x.Ref(), "error", err)
	}
}
