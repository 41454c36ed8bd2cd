package rights

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// ForVolumeCommands returns the missing right to choose a dump or load command for a volume. Such a command is like an
// exec in the pods that write the volume.
func (x *View) ForVolumeCommands(volume *object.PersistentVolume, verb string) *Missing {
	right := object.Right{May: object.MayExec, Kind: object.KindPod, Namespace: volume.Namespace}
	right.Host = slices.ContainsFunc(x.v.VolumeUsers(volume), func(w object.Object) bool {
		return object.WritesVolume(w, volume) && ExposesNode(w)
	})
	return x.Need(volume.Ref(), verb, right, "the commands of a dump run in the pods that write the volume")
}

// choosesCommands reports whether the change of a volume declares other commands, or asks for a dump, which brings its
// own load command. before may be nil.
func choosesCommands(before, after *object.PersistentVolume) bool {
	if before == nil {
		before = &object.PersistentVolume{}
	}
	if after.Spec.Backup.Dumps() && object.Digest(after.Spec.Backup) != object.Digest(before.Spec.Backup) {
		return true
	}
	dump := requestedDump(after)
	return dump != "" && dump != requestedDump(before)
}

// requestedDump returns the ID of the dump that the task of a volume names, or "".
func requestedDump(x *object.PersistentVolume) string {
	if t := x.Spec.Task; t != nil && t.Backup != nil && t.Backup.Copy.Dump {
		return t.Backup.Copy.ID
	}
	return ""
}
