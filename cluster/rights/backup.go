package rights

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// administer is the right that only administrators have, and those whose grants allow as much.
var administer = object.Right{May: object.MayGrant, Host: true}

// forBackups returns the missing right for a change that sends data to a store, or takes data from one.
func (x *View) forBackups(c *object.PlannedChange, verb string) *Missing {
	for _, side := range []object.Any{c.Before, c.After} {
		if b, ok := side.Object.(*object.Backup); ok && b.ClusterWide() {
			return x.Need(c.Ref, verb, administer, "it backs up more than the volumes of its own namespace")
		}
	}
	if b := x.clusterWideWith(append(secretsUsedBy(c.After.Object), c.Ref)); b != nil {
		because := "the secret " + b.Spec.Secret + " has the passphrase of a backup that covers more than its namespace"
		if m := x.Need(c.Ref, verb, administer, because); m != nil {
			return m
		}
	}
	switch o := c.After.Object.(type) {
	case *object.Backup:
		return x.Need(c.Ref, verb, object.Right{May: object.MayWrite, Kind: object.KindVolume, Namespace: o.Namespace}, "it copies the data of volumes and stops their writers")
	case *object.PersistentVolume:
		before, _ := c.Before.Object.(*object.PersistentVolume)
		if choosesCommands(before, o) {
			if m := x.ForVolumeCommands(o, verb); m != nil {
				return m
			}
		}
		for _, saved := range copiesOf(o) {
			if slices.Contains(copiesOf(before), saved) {
				continue
			}
			if saved.Volume.IsZero() {
				return x.Need(c.Ref, verb, administer, "its task names a backup of the cluster's state")
			}
			if m := x.Need(saved.Volume, "restore the backup of", on(object.MayWrite, saved.Volume), ""); m != nil {
				return m
			}
		}
	}
	return nil
}

// copiesOf identifies the stored backups that the specification of a volume names. x may be nil.
func copiesOf(x *object.PersistentVolume) (list []object.BackupCopy) {
	add := func(saved *object.BackupCopy) {
		if saved != nil && (saved.ID != "" || !saved.Volume.IsZero()) {
			list = append(list, object.BackupCopy{ID: saved.ID, Volume: saved.Volume})
		}
	}
	if x != nil && x.Spec.Task != nil && x.Spec.Task.Backup != nil {
		add(&x.Spec.Task.Backup.Copy)
	}
	if x != nil && x.Spec.Restoration != nil {
		add(x.Spec.Restoration.Backup)
	}
	return list
}

// secretsUsedBy returns references that include all secrets whose values an object uses. o may be nil.
func secretsUsedBy(o object.Object) (refs []object.Ref) {
	switch o := o.(type) {
	case *object.Backup:
		return []object.Ref{o.SecretRef()}
	case *object.Ingress:
		refs = o.SecretRefs()
	}
	if t := object.TemplateOf(o); t != nil {
		refs = t.ReadRefs(o.Head().Namespace)
	}
	for _, c := range object.Credentials(o) {
		refs = append(refs, c.Secret)
	}
	return refs
}

// clusterWideWith returns a backup of more than its own namespace whose secret is among refs, or nil.
func (x *View) clusterWideWith(refs []object.Ref) *object.Backup {
	for _, ref := range refs {
		if ref.Kind != object.KindSecret {
			continue
		}
		for b := range state.All[*object.Backup](x.v, object.KindBackup, state.InNamespace(ref.Namespace)) {
			if b.ClusterWide() && b.SecretRef() == ref {
				return b
			}
		}
	}
	return nil
}

// hasApprovedStore reports whether a change is of a backup that sends the masters and nodes to no new place: it keeps
// its store, or it uses the same S3 service as a backup of the administrators.
func (x *View) hasApprovedStore(c *object.PlannedChange) bool {
	after, ok := c.After.Object.(*object.Backup)
	if !ok {
		return false
	}
	if before, ok := c.Before.Object.(*object.Backup); ok && before.Spec.Store() == after.Spec.Store() {
		return true
	}
	for b := range state.All[*object.Backup](x.v, object.KindBackup) {
		if b.ClusterWide() && b.Spec.S3 != nil && after.Spec.S3 != nil && b.Spec.S3.Endpoint == after.Spec.S3.Endpoint {
			return true
		}
	}
	return false
}
