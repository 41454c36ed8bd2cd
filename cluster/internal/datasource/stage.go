package datasource

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// A set that has data gives it up only when the backups are known to work. Its nodes first stage them as snapshots,
// while the pods run. The restore then takes those files.

// canStage reports whether the node of a volume can restore its backup beside the data.
func (d *Decision) canStage(c *choice) bool {
	x := c.volume
	if c.from.backup == nil || d.InPlace() != nil || !d.s.hasData(x) || isMissing(x) {
		return false
	}
	return !d.transferOf(c).NeedsPod() || slices.ContainsFunc(slices.Collect(d.s.v.PodsMounting(x.Ref())), func(p *object.Pod) bool {
		return p.Spec.Node != "" && !p.Over()
	})
}

// isStaged reports whether the node has done that.
func (d *Decision) isStaged(c *choice) bool {
	x, want := c.volume, d.transferOf(c)
	t := x.Spec.Task
	fetched := t != nil && t.Do == object.VolumeFetch && !x.HasTask() && x.Status.Data.Trouble == ""
	return fetched && d.s.hasData(x) && t.Backup.Copy.ID == want.Copy.ID && object.Digest(t.Backup.Replay) == object.Digest(want.Replay)
}

// undo returns the command that gives a replicated set the data back that a choice replaces, if that is the data of its
// primary. Without a primary, each member has such a command.
func (d *Decision) undo(c *choice) string {
	x, left := c.volume, d.leftover(c.volume)
	replacesSet := HasReplicas(d.s.v, x) && len(d.survivors) == 0 && d.InPlace() == nil
	if !replacesSet || left == nil || !d.s.hasData(x) || isMissing(x) {
		return ""
	}
	if primary := d.s.v.PrimaryOf(x.Spec.Of); primary != nil && primary.Spec.Ordinal != x.Spec.Member {
		return ""
	}
	return object.RestoreCommand(x.Ref()) + " --from " + left.Name
}
