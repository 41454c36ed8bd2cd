package agent

import "github.com/berthdev/berth/cluster/object"

// supersedingStorage is a Storage that can record that a copy of data is outdated.
type supersedingStorage interface {
	MarkSuperseded(v *object.VolumeSource) error
}

// markLeftover records on the node's disk that the data of a leftover is no longer that of its volume.
func (k *volumes) markLeftover(x *object.PersistentVolume) {
	storage, ok := k.a.cfg.Storage.(supersedingStorage)
	if !ok || !x.Spec.Leftover {
		return
	}
	if err := storage.MarkSuperseded(&x.Spec.Source); err != nil {
		k.a.log.Warn("cannot mark the data of a leftover as outdated; retrying", "volume", x.Ref(), "error", err)
	}
}
