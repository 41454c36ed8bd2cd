package review

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
	"github.com/berthdev/berth/planner/internal/query"
	"github.com/berthdev/berth/planner/internal/words"
)

// warnOfEndedBackups warns of data that a backup covers before a plan, and none after it. Unlike the rules of
// checkData, it needs the whole cluster: the backup may belong to another stack of the plan, or to administrators whose
// objects the plan's author cannot see.
func (rv *reviewer) warnOfEndedBackups(v *state.Snapshot, p *object.Plan) {
	concerns := func(c object.PlannedChange) bool {
		return c.Ref.Kind == object.KindBackup || c.Ref.Kind == object.KindVolume
	}
	if v.Count(object.KindBackup) == 0 || !slices.ContainsFunc(p.Changes, concerns) {
		return
	}
	after := rv.after
	was, will := slices.Collect(state.All[*object.Backup](v, object.KindBackup)), overlay.List[*object.Backup](after, object.KindBackup)
	heirs := map[object.Ref]*object.PersistentVolume{}
	for x := range query.WrittenBy[*object.PersistentVolume](p) {
		heirs[x.Spec.From] = x
	}
	ended := map[*object.Backup][]string{}
	for x := range state.All[*object.PersistentVolume](v, object.KindVolume) {
		same, _ := after.Get(x.Ref()).(*object.PersistentVolume)
		next, b := cmp.Or(heirs[x.Ref()], same), backupOf(was, x)
		if b == nil || next == nil || backupOf(will, next) != nil || x.Spec.Node == "" && !x.Refilling() || !rv.reads(x.Ref()) {
			continue
		}
		name := next.Namespace + "/" + next.Name
		if next.Ref() != x.Ref() {
			name += " (until now " + x.Namespace + "/" + x.Name + ")"
		}
		ended[b] = append(ended[b], name)
	}
	for _, b := range was {
		if len(ended[b]) == 0 {
			continue
		}
		advice := "Add each name to the volumes of a backup block."
		if !rv.reads(b.Ref()) {
			advice = "Ask an administrator to add each name to the volumes of their backup, or declare a backup of your own."
		} else if after.Get(b.Ref()) != nil {
			advice = fmt.Sprintf("Add each name to the volumes of %s.", b.Ref())
		}
		rv.add(object.Diagnostic{Summary: "Data loses its backup",
			Detail: fmt.Sprintf("After this plan, no backup covers %s. The stored backups remain, but no new ones are made. %s", words.FirstThree(ended[b]), advice)})
	}
}

// backupOf returns the first of some backups that covers a volume, or nil.
func backupOf(backups []*object.Backup, x *object.PersistentVolume) *object.Backup {
	if i := slices.IndexFunc(backups, func(b *object.Backup) bool { return b.Covers(x) }); i >= 0 {
		return backups[i]
	}
	return nil
}
