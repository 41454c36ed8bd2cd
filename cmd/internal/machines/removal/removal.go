// Package removal decides what the removal of a node does to the volumes on its disk. The commands node remove and
// cluster leave share it with the apply of machines, and differ only in how they get the user's approval.
package removal

import (
	"context"
	"errors"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// Volumes are the volumes on a node's disk, by what its removal does to them.
type Volumes struct {
	Restored []Restored
	Lost     []*object.PersistentVolume // are deleted with their data

	node     string
	unneeded []*object.PersistentVolume // are deleted too, but their data has no use without the node
}

// Restored is a volume that is kept, and gets its data back on another node.
type Restored struct {
	Volume *object.PersistentVolume
	Source plan.VolumeData
}

// Decide sorts those of a cluster's volumes that depend on a node. Without sources, none is restored. A volume with an
// unconfirmed source is restored, because its store may only be unreachable for a moment.
func Decide(node string, all []*object.PersistentVolume, sources []plan.VolumeData) Volumes {
	local := onDisk(node, all)
	byVolume := map[object.Ref]plan.VolumeData{}
	for _, source := range sources {
		byVolume[source.Volume] = source
	}
	byData := map[string]plan.VolumeData{} // During a rename, two volumes have the same data.
	for _, v := range local {
		if source, found := byVolume[v.Ref()]; found && source.From != plan.FromNothing {
			byData[v.Spec.Source.ID] = source
		}
	}

	decided := Volumes{node: node}
	for _, v := range local {
		source, hasSource := byData[v.Spec.Source.ID]
		switch {
		case v.GoesWithNode():
			decided.unneeded = append(decided.unneeded, v)
		case hasSource:
			decided.Restored = append(decided.Restored, Restored{v, source})
		default:
			decided.Lost = append(decided.Lost, v)
		}
	}
	return decided
}

// onDisk returns the volumes on a node's disk, except for those that an unfinished move can take back.
func onDisk(node string, all []*object.PersistentVolume) []*object.PersistentVolume {
	return slices.DeleteFunc(slices.Clone(all), func(v *object.PersistentVolume) bool {
		return v.OnDisk() != node || v.SurvivesNode()
	})
}

// Empty reports whether no volume depends on the node.
func (v Volumes) Empty() bool { return len(v.Restored)+len(v.Lost)+len(v.unneeded) == 0 }

// Request returns the request that carries out the decision. seen is the node's object, or nil if only its volumes are
// left. off confirms that the machine runs no pods and never will again.
func (v Volumes) Request(seen *object.Node, off bool) client.NodeRemoval {
	request := client.NodeRemoval{Name: v.node, Node: seen, Off: off, Volumes: slices.Concat(v.Lost, v.unneeded)}
	for _, restored := range v.Restored {
		request.Refilled = append(request.Refilled, restored.Volume)
	}
	return request
}

// Masters plans restores, as *client.Client does.
type Masters interface {
	RestoreData(context.Context, plan.DataRequest) (plan.Data, error)
}

// Sources asks the masters where the volumes of a node would get their data from.
func Sources(ctx context.Context, masters Masters, node string, all []*object.PersistentVolume) (plan.Data, error) {
	atRisk := Decide(node, all, nil).Lost
	if len(atRisk) == 0 {
		return plan.Data{}, nil
	}
	sources, err := masters.RestoreData(ctx, plan.DataRequest{Node: node})
	if e, ok := errors.AsType[*object.Error](err); ok && e.Reason == plan.ReasonOlderMasters {
		return newestBackups(atRisk), nil
	}
	return sources, err
}

// newestBackups returns the sources that masters use which are too old to plan a restore.
func newestBackups(volumes []*object.PersistentVolume) (sources plan.Data) {
	for _, v := range volumes {
		if saved := v.NewestBackup(); saved != nil {
			sources.Volumes = append(sources.Volumes, plan.VolumeData{Volume: v.Ref(), From: plan.FromBackup, Backup: saved, Time: saved.Time})
		}
	}
	return sources
}
