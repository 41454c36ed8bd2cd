package review

import (
	"path"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfPassphraseReaders warns of grants that let their holders read the passphrase of a backup through a pod,
// although they are not administrators.
func (rv *reviewer) warnOfPassphraseReaders(_ *state.Snapshot, p *object.Plan) {
	for b := range query.WrittenBy[*object.Backup](p) {
		if b.ClusterWide() {
			rv.checkPassphraseReaders(b)
		}
	}
}

func (rv *reviewer) checkPassphraseReaders(b *object.Backup) {
	var grants []string
	for o := range rv.after.All(object.KindGrant) {
		g := o.(*object.Grant)
		covers := func(pattern string) bool { ok, _ := path.Match(pattern, b.Namespace); return ok && pattern != "*" }
		if (g.Spec.May == object.MayWrite || g.Spec.May == object.MayGrant) && slices.ContainsFunc(g.Spec.Namespaces, covers) {
			grants = append(grants, g.Ref().Address())
		}
	}
	if len(grants) > 0 {
		rv.warn(b.Ref(), "secret", "Others can read the passphrase", "%s the namespace %s, where a pod can read the secret %s. Its passphrase opens everything in this backup. Move the backup and its secret to a namespace that only administrators can write.",
			object.Listed(grants, "allows writing", "allow writing"), b.Namespace, b.Spec.Secret)
	}
}
