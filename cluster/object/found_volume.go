package object

// HasSize reports whether Spec.Size limits the volume. Found data has no size until a declaration adopts it,
// unless it has a file system of its own.
func (o *PersistentVolume) HasSize() bool { return !o.Unclaimed() || o.Spec.Source.Enforced }

// CopyOf returns the name of the volume to which found data belonged, if the data is listed under another name.
// Declarations of that volume do not adopt it.
func (o *PersistentVolume) CopyOf() (name string, ok bool) {
	first, ok := o.Spec.Source.FirstRef()
	return first.Name, ok && o.Unclaimed() && first.Name != o.Name
}

// UseCopy returns the commands that replace the data of a volume with found data.
func UseCopy(found Ref, volume string) string {
	return "berth volume snapshot -n " + found.Namespace + " " + found.Name + " --to " + volume + ".tar && " +
		"berth volume restore -n " + found.Namespace + " " + volume + " --from " + volume + ".tar"
}
