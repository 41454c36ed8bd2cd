package object

import "strings"

// HasSize reports whether Spec.Size limits the volume. Found data has no size until a declaration adopts it,
// unless it has a file system of its own.
func (o *PersistentVolume) HasSize() bool { return !o.Unclaimed() || o.Spec.Source.Enforced }

// CopyOf returns the name of the volume to which found data belonged, if the data is listed under another name.
// Declarations of that volume do not adopt it.
func (o *PersistentVolume) CopyOf() (name string, ok bool) {
	first, ok := o.Spec.Source.FirstRef()
	name = first.Name
	for _, mark := range []string{"-found-", "-copy-"} {
		of, marked := strings.CutSuffix(o.Name, mark+Digest(o.Spec.Source.ID)[:6])
		if marked && o.Name != MemberVolume(name, o.Name[len(of)+1:]) { // the volume has been renamed
			name = of
		}
	}
	return name, ok && o.Unclaimed() && first.Name != o.Name && o.Spec.Restoration == nil
}

// UseCopy returns the command that replaces the data of a volume with found data.
func UseCopy(found Ref, volume string) string {
	return RestoreCommand(Ref{Namespace: found.Namespace, Name: volume}) + " --from " + found.Name
}

// BackupVersion returns what marks the volume's backups. Those of a found copy have no mark, because they are not the
// newest backups of the volume that it is a copy of.
func (o *PersistentVolume) BackupVersion() DataVersion {
	if _, ok := o.CopyOf(); ok {
		return DataVersion{}
	}
	return o.Spec.Source.Version()
}
