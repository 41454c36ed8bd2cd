package planner

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/forecast"
	"github.com/berthdev/berth/planner/internal/overlay"
)

// checkBackups finds backups that could not open their stores after a plan, or whose passphrase others can read.
func (c *check) checkBackups(p *object.Plan) {
	severity := object.SeverityError
	if p.Back() { // a way back is not refused for the sake of a backup
		severity = object.SeverityWarning
	}
	all := overlay.List[*object.Backup](c.after, object.KindBackup)
	for _, b := range all {
		_, changed := c.addresses[b.Ref()]
		_, rekeyed := c.addresses[b.SecretRef()]
		secret := c.after.Get(b.SecretRef())
		switch {
		case changed && secret == nil:
			c.report(severity, b.Ref(), "secret", "No such secret", "There is no secret %s in the namespace %s. Declare it with the key %q.", b.Spec.Secret, b.Namespace, object.BackupPassphrase)
		case secret != nil && (changed || rekeyed):
			c.checkBackupSecret(b, secret.(*object.Secret), severity)
		}
		if changed && slices.ContainsFunc(all, func(x *object.Backup) bool { return x != b && x.Spec.Store() == b.Spec.Store() }) {
			c.report(object.SeverityError, b.Ref(), "", "Store in use", "It has the same store as another backup: %s. Give each backup its own directory or prefix.", b.Spec.Store())
		}
		if changed && b.ClusterWide() {
			c.warnOfPassphraseReaders(b)
		}
	}
}

func (c *check) checkBackupSecret(b *object.Backup, secret *object.Secret, severity object.Severity) {
	for _, key := range b.Spec.SecretKeys() {
		if lacks := object.LacksText(secret, key); lacks != "" {
			c.report(severity, b.Ref(), "secret", "No such key", "The secret %s %s, which the backup needs to open its store.", secret.Name, lacks)
		}
	}
	before, ok := state.Find[*object.Secret](c.after.Base, secret.Ref())
	was, known := state.Find[*object.Backup](c.after.Base, b.Ref())
	if ok && known && !was.Status.Good.IsZero() && was.Spec.Store() == b.Spec.Store() && before.Spec.Data[object.BackupPassphrase].Digest != secret.Spec.Data[object.BackupPassphrase].Digest {
		c.warn(b.Ref(), "secret", "The passphrase of a backup changes", "Backups fail unless the store knows the new passphrase. Add it to each of its repositories with restic key add before you apply this plan.")
	}
}

// warnOfPassphraseReaders warns of grants that let their holders read the passphrase of a backup through a pod,
// although they are not administrators.
func (c *check) warnOfPassphraseReaders(b *object.Backup) {
	var grants []string
	for o := range c.after.All(object.KindGrant) {
		g := o.(*object.Grant)
		covers := func(pattern string) bool { ok, _ := path.Match(pattern, b.Namespace); return ok && pattern != "*" }
		if (g.Spec.May == object.MayWrite || g.Spec.May == object.MayGrant) && slices.ContainsFunc(g.Spec.Namespaces, covers) {
			grants = append(grants, g.Ref().Address())
		}
	}
	if len(grants) > 0 {
		c.warn(b.Ref(), "secret", "Others can read the passphrase", "%s the namespace %s, where a pod can read the secret %s. Its passphrase opens everything in this backup. Move the backup and its secret to a namespace that only administrators can write.",
			object.Listed(grants, "allows writing", "allow writing"), b.Namespace, b.Spec.Secret)
	}
}

// reviewBackups leaves out of a forecast the volumes that the plan's author may not read, and warns of the
// entries of a backup that name no volume, and of data that is no longer backed up.
func (m *Planner) reviewBackups(p *object.Plan) {
	m.warnOfEndedBackups(p)
	m.warnOfBlockedBackups(p)
	m.warnOfFoundCopies(p)
	f := &p.Forecast
	hidden := func(r object.Ref) bool { _, there := m.State.Get(r); return there && !m.reads(r) }
	f.Backups = slices.DeleteFunc(f.Backups, func(b object.BackupForecast) bool { return hidden(b.Volume) })
	f.AtRisk = slices.DeleteFunc(f.AtRisk, func(c object.DataChange) bool { return hidden(c.Volume) })
	if p.Back() || f.Outcome != forecast.OutcomeHealthy {
		return
	}
	for b, c := range writtenBy[*object.Backup](p) {
		for _, entry := range b.Spec.Volumes {
			if !b.Spec.ReadOnly && strings.Trim(entry, "*/") != "" && !slices.ContainsFunc(f.Backups, func(x object.BackupForecast) bool { return b.Names(entry, x.Volume) }) {
				effect := "this entry backs up nothing yet"
				if !strings.Contains(entry, "*") {
					effect = "runs of the backup fail until it exists"
				}
				p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Address: c.Address, Path: "volumes", Summary: "No such volume",
					Detail: fmt.Sprintf("No volume matches %q, so %s. The volumes of a stateful set have names such as \"db-0-data\"; berth volume list shows them.", entry, effect)})
			}
		}
	}
}
