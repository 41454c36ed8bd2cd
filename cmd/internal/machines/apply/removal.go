package apply

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/removal"
)

// confirmsSince is the format from which masters set plan.VolumeData.Unconfirmed.
const confirmsSince = 5

// volumes returns the volumes whose data is on the nodes' disks, with the sources of those on some nodes.
func (a *api) volumes(ctx context.Context, all []*object.PersistentVolume, givenUp []string) (local []machines.Volume, _ error) {
	byNode := map[string][]*object.PersistentVolume{}
	for _, v := range all {
		if node := v.OnDisk(); node != "" {
			byNode[node] = append(byNode[node], v)
		}
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		var sources []plan.VolumeData
		if slices.Contains(givenUp, node) {
			var err error
			if sources, err = a.sources(ctx, node, byNode[node]); err != nil {
				return nil, err
			}
		}
		local = append(local, plannedVolumes(removal.Decide(node, byNode[node], sources))...)
	}
	return local, nil
}

func (a *api) listVolumes(ctx context.Context) ([]*object.PersistentVolume, error) {
	return list[*object.PersistentVolume](ctx, a, object.KindVolume, client.ListOptions{})
}

// sources returns the data with which the masters would restore the volumes of a node.
func (a *api) sources(ctx context.Context, node string, all []*object.PersistentVolume) ([]plan.VolumeData, error) {
	sources, err := removal.Sources(ctx, a, node, all)
	if err != nil || len(sources.Volumes) == 0 {
		return nil, err
	}
	format, err := a.format(ctx)
	if err != nil {
		return nil, err
	}
	for i, source := range sources.Volumes {
		needsStore := source.From == plan.FromBackup || source.From == plan.FromUnknown
		if needsStore && format < confirmsSince {
			sources.Volumes[i].Unconfirmed = "the masters run an older release, which does not confirm that a backup still exists"
		}
	}
	return sources.Volumes, nil
}

// plannedVolumes converts a decision to the form in which plans show and save it.
func plannedVolumes(decided removal.Volumes) (volumes []machines.Volume) {
	for _, v := range decided.Lost {
		volumes = append(volumes, machines.Volume{Ref: v.Ref(), Node: v.OnDisk()})
	}
	for _, restored := range decided.Restored {
		volumes = append(volumes, machines.Volume{
			Ref:         restored.Volume.Ref(),
			Node:        restored.Volume.OnDisk(),
			Origin:      originOf(restored.Source),
			Source:      describeSource(restored.Source),
			Unconfirmed: restored.Source.Unconfirmed,
		})
	}
	return volumes
}

func originOf(d plan.VolumeData) machines.Origin {
	behind := d.From != plan.FromMembers && len(d.Survivors) > 0
	return machines.Origin{From: d.From, Time: d.Time.UTC(), Behind: behind, Waits: d.Waits != ""}
}

func describeSource(d plan.VolumeData) string {
	var source string
	switch d.From {
	case plan.FromBackup:
		source = "the backup"
	case plan.FromDisk:
		source = "another node's copy"
	case plan.FromMembers:
		source = "the other members of its set"
	default:
		source = "another copy"
	}
	if !d.Time.IsZero() {
		source += " of " + d.Time.UTC().Format("2006-01-02 15:04 MST")
	}
	if originOf(d).Behind {
		source += ", although other members keep newer data"
	}
	switch {
	case d.Unconfirmed != "":
		source += " only if that is available, and may be lost entirely: " + d.Unconfirmed
	case d.Waits != "":
		source += ", but not yet: " + d.Waits
	}
	return source
}

// removeNode removes a node whose agent does not run. Its volumes must have the sources that were approved.
func (a *api) removeNode(ctx context.Context, name string, approved []machines.Volume) error {
	node, err := client.Get[*object.Node](ctx, a.Client, nodeRef(name))
	if object.IsCode(err, object.CodeNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	all, err := a.listVolumes(ctx)
	if err != nil {
		return err
	}
	sources, err := a.sources(ctx, name, all)
	if err != nil {
		return err
	}
	decided := removal.Decide(name, all, sources)
	for _, v := range plannedVolumes(decided) {
		switch {
		case v.ApprovedBy(approved):
		case v.OnlyCopy():
			return unapproved(fmt.Sprintf("the only copy of %s would be lost", v.Ref))
		default:
			return unapproved(fmt.Sprintf("%s would be restored from %s", v.Ref, v.Source))
		}
	}
	return a.RemoveNode(ctx, decided.Request(node, true))
}

// removeMaster removes a master from the members, unless it is none.
func (a *api) removeMaster(ctx context.Context, name string) error {
	masters, err := a.Masters(ctx)
	if err != nil {
		return err
	}
	if err := a.RemoveMaster(ctx, name); err != nil && !object.IsCode(err, object.CodeNotFound) {
		return err
	}
	return a.follow(slices.DeleteFunc(masters, func(m object.Master) bool { return m.Name == name }))
}
