package object

// IsNewerThan reports whether a member of a set has started to use the volume after another one of its volumes, as in a
// major upgrade of a database.
func (o *PersistentVolume) IsNewerThan(other *PersistentVolume) bool {
	sameMember := !o.Spec.Of.IsZero() && o.Spec.Of == other.Spec.Of && o.Spec.Member == other.Spec.Member
	return sameMember && !other.Status.InUse.IsZero() && other.Status.InUse.Before(o.Status.InUse)
}
