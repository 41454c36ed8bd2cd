package apply

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/machines"
)

// confirmsSince is the format from which masters set plan.VolumeData.Unconfirmed.
const confirmsSince = 5

// volumes returns the volumes on the nodes' disks, with the sources of those on some nodes, and all volume objects.
func (a *api) volumes(ctx context.Context, givenUp []string) ([]machines.Volume, []*object.PersistentVolume, error) {
	all, err := list[*object.PersistentVolume](ctx, a, object.KindVolume, client.ListOptions{})
	if err != nil {
		return nil, nil, err
	}
	local := machines.VolumesOf(all)
	for _, node := range givenUp {
		if !slices.ContainsFunc(local, func(v machines.Volume) bool { return v.Node == node }) {
			continue
		}
		sources, err := a.sources(ctx, node, all)
		if err != nil {
			return nil, nil, err
		}
		for i, v := range local {
			if v.Node == node {
				local[i].Source = describeSource(sources[v.Ref])
				local[i].Unconfirmed = sources[v.Ref].Unconfirmed
			}
		}
	}
	return local, all, nil
}

// sources returns the data with which the masters would restore the volumes of a node.
func (a *api) sources(ctx context.Context, node string, all []*object.PersistentVolume) (map[object.Ref]plan.VolumeData, error) {
	restore, err := a.RestoreData(ctx, plan.DataRequest{Node: node})
	e, failed := errors.AsType[*object.Error](err)
	onlyBackups := failed && e.Reason == plan.ReasonOlderMasters
	if err != nil && !onlyBackups {
		return nil, err
	}
	format, err := a.format(ctx)
	if err != nil {
		return nil, err
	}
	byData := map[string]plan.VolumeData{} // the data has two volumes during a rename
	for _, v := range all {
		if i := slices.IndexFunc(restore.Volumes, func(d plan.VolumeData) bool { return d.Volume == v.Ref() }); i >= 0 {
			byData[v.Spec.Source.ID] = restore.Volumes[i]
		} else if saved := v.NewestBackup(); onlyBackups && saved != nil {
			byData[v.Spec.Source.ID] = plan.VolumeData{From: plan.FromBackup, Time: saved.Time}
		}
	}
	sources := map[object.Ref]plan.VolumeData{}
	for _, v := range all {
		source := byData[v.Spec.Source.ID]
		needsStore := source.From == plan.FromBackup || source.From == plan.FromUnknown
		if needsStore && format < confirmsSince {
			source.Unconfirmed = "the masters run an older release, which does not confirm that a backup still exists"
		}
		sources[v.Ref()] = source
	}
	return sources, nil
}

// describeSource returns "" for a volume that would start without its data.
func describeSource(d plan.VolumeData) string {
	var source string
	switch d.From {
	case plan.FromBackup:
		source = "the backup"
	case plan.FromDisk:
		source = "another node's copy"
	case plan.FromMembers:
		source = "the other members of its set"
	case plan.FromUnknown:
		source = "another copy"
	default:
		return ""
	}
	if !d.Time.IsZero() {
		source += " of " + d.Time.UTC().Format("2006-01-02 15:04 MST")
	}
	if d.From != plan.FromMembers && len(d.Survivors) > 0 {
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
	local, all, err := a.volumes(ctx, []string{name})
	if err != nil {
		return err
	}
	restored := map[object.Ref]bool{}
	for _, v := range local {
		if v.Node == name && !slices.Contains(approved, v) {
			if v.Source == "" {
				return unapproved(fmt.Sprintf("the only copy of %s would be lost", v.Ref))
			}
			return unapproved(fmt.Sprintf("%s would be restored from %s", v.Ref, v.Source))
		}
		restored[v.Ref] = v.Source != ""
	}
	removal := client.NodeRemoval{Name: name, Node: node, Off: true}
	for _, v := range all {
		switch {
		case v.OnDisk() != name, v.SurvivesNode():
		case restored[v.Ref()]:
			removal.Refilled = append(removal.Refilled, v)
		default:
			removal.Volumes = append(removal.Volumes, v)
		}
	}
	return a.RemoveNode(ctx, removal)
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
