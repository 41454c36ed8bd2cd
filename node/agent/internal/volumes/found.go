package volumes

import (
	"context"

	"github.com/berthdev/berth/cluster/object"
)

// Finder is a Storage that can list the data that it has.
type Finder interface {
	Scan(classes []*object.VolumeClass) ([]object.FoundVolume, error)
	Moved() []object.VolumeSource
	Exists(ctx context.Context, v *object.VolumeSource) (bool, error)
	CheckCurrent(v *object.VolumeSource) error
}

// reportFound reports data for which the masters have given this node no volume, such as that of volumes
// which are newer than a restored snapshot of the cluster. They ignore what they know by now. If they ask for a
// scan, it reports all data, and what moves have taken away.
func (k *Manager) reportFound(ctx context.Context, classes []*object.VolumeClass) {
	storage, ok := k.cfg.Storage.(Finder)
	scan := k.cfg.Reporter.AskedScan()
	if !ok || !k.cfg.Reporter.MastersKnow(object.FoundVolumesSince) {
		k.cfg.Reporter.PutFound(nil, scan)
		return
	}
	known := map[string]bool{}
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, v := range k.all {
		known[v.object.Spec.Source.ID] = scan == ""
	}
	if k.scanning {
		k.scanDue = true
		return
	}
	k.scanning = true
	k.work.Go(func() { // network storage may be slow to answer
		found, err := storage.Scan(classes)
		if err != nil && scan != "" { // the masters would conclude that the unread data is lost
			k.cfg.Log.Warn("cannot list all volumes for the masters; retrying", "error", err)
			found, scan = nil, ""
		}
		var unknown []object.FoundVolume
		for _, x := range found {
			if known[x.Source.ID] {
				continue
			}
			if there, err := storage.Exists(ctx, &x.Source); err != nil {
				k.cfg.Log.Debug("cannot look for a volume's data", "id", x.Source.ID, "error", err)
			} else if there {
				unknown = append(unknown, x)
			}
		}
		if scan != "" {
			unknown = withMoved(unknown, storage.Moved())
		}
		k.cfg.Reporter.PutFound(unknown, scan)
		k.mu.Lock()
		defer k.mu.Unlock()
		if k.scanning = false; k.scanDue {
			k.kick()
		}
	})
}

// withMoved marks the data that moves have taken elsewhere, and adds that of which no copy is left.
func withMoved(found []object.FoundVolume, moved []object.VolumeSource) []object.FoundVolume {
	at := map[string]int{}
	for i := range found {
		at[found[i].Source.ID] = i
	}
	for _, source := range moved {
		if i, ok := at[source.ID]; !ok {
			found = append(found, object.FoundVolume{Source: source, Moved: true, Gone: true})
		} else if found[i].Source.Epoch <= source.Epoch {
			found[i].Source, found[i].Moved = source, true
		}
	}
	return found
}

// checkCurrent returns an error if the node refuses to give a volume to pods because of a move that the
// masters do not know.
func (k *Manager) checkCurrent(x *object.PersistentVolume) error {
	storage, ok := k.cfg.Storage.(Finder)
	if !ok || x.Moving() || x.Destroyed() || x.Unclaimed() {
		return nil
	}
	return storage.CheckCurrent(&x.Spec.Source)
}

// Rescan makes the node look for unknown data at once, because the masters may have lost volumes.
func (k *Manager) Rescan() {
	k.mu.Lock()
	k.scanDue = true
	k.mu.Unlock()
	k.kick()
}
