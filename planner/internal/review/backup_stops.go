package review

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/overlay"
	"github.com/berthdev/berth/planner/internal/query"
	"github.com/berthdev/berth/planner/internal/words"
)

// backupBlocks has the lines that let a volume be saved without a stop.
const backupBlocks = `For independent files, such as uploads:
  backup { live = true }
For a database, with its own commands:
  backup {
    dump = ["pg_dump", "-U", "postgres", "-Fc", "DATABASE"]
    load = ["pg_restore", "-U", "postgres", "-d", "DATABASE"]
  }`

// backupReview finds the backups that would interrupt a service after a plan, or could never run.
type backupReview struct {
	*reviewer
	State    *state.Snapshot
	plan     *object.Plan
	selected func(namespace string, selector map[string]string) []object.Workload
	services map[object.Ref][]*object.Service // by the workloads that they select; filled on demand
	warned   map[string]bool
}

func (rv *reviewer) warnOfBlockedBackups(v *state.Snapshot, p *object.Plan) {
	if v.Count(object.KindBackup) == 0 && len(p.Forecast.Backups) == 0 {
		return
	}
	r := &backupReview{reviewer: rv, State: v, plan: p, selected: rv.after.Selector(), warned: map[string]bool{}}
	for _, f := range slices.Concat(p.Forecast.Backups, r.affected()) {
		f.Writers = slices.DeleteFunc(slices.Clone(f.Writers), func(w object.Ref) bool { return !r.shows(w) || object.TemplateOf(r.workload(w)) == nil })
		switch f.Method {
		case object.BackupByStop:
			r.checkStop(f)
		case object.BackupByCommand, object.BackupByLiveCopy:
			r.checkDeclared(f)
		}
	}
}

func (r *backupReview) changes(ref object.Ref) bool { return r.after.Changed[ref] != nil }

// workload returns a workload as it will be. A standalone pod is stored without its template.
func (r *backupReview) workload(ref object.Ref) object.Object {
	return r.State.WithTemplate(r.after.Get(ref))
}

// shows reports whether an object will exist, and a warning may name it.
func (r *backupReview) shows(ref object.Ref) bool {
	return r.after.Get(ref) != nil && (r.changes(ref) || r.reads(ref))
}

// warn adds a warning once, although all members of a set may lead to it.
func (r *backupReview) warn(summary, detail string) {
	if !r.warned[detail] {
		r.warned[detail] = true
		r.add(object.Diagnostic{Summary: summary, Detail: detail})
	}
}

// affected returns the backups of the existing volumes that the plan changes, or whose writers or their services it changes.
func (r *backupReview) affected() (out []object.BackupForecast) {
	namespaces, served := map[string]bool{}, map[object.Ref]bool{}
	for i := range r.plan.Changes {
		namespaces[r.plan.Changes[i].Ref.Namespace] = true
	}
	for s := range query.WrittenBy[*object.Service](r.plan) {
		for _, w := range r.selected(s.Namespace, s.Spec.Selector) {
			served[w.Ref()] = true
		}
	}
	backups, mounters := overlay.List[*object.Backup](r.after, object.KindBackup), r.after.Mounters()
	for before := range state.All[*object.PersistentVolume](r.State, object.KindVolume) {
		declared, stays := r.after.Get(before.Ref()).(*object.PersistentVolume)
		if !stays || !namespaces[before.Namespace] || backupOf(backups, declared) == nil {
			continue
		}
		x := *declared
		x.Status = before.Status
		users := mounters(&x)
		changesUser := slices.ContainsFunc(users, func(w object.Object) bool { return r.changes(w.Ref()) || served[w.Ref()] })
		if changesUser || r.changes(x.Ref()) {
			method, writers := object.BackupMethodOf(&x, users)
			out = append(out, object.BackupForecast{Volume: x.Ref(), Method: method, Writers: writers})
		}
	}
	return out
}

// mountOf returns the name that a declared volume has in a workload's pods, or "" if the volume belongs to one pod.
func mountOf(w object.Object, volume object.Ref) string {
	for _, m := range object.TemplateOf(w).Persistent() {
		if m.Volume == volume.Name && !m.ReadOnly {
			return m.Name
		}
	}
	return ""
}

// staying returns how many pods of a workload keep running while a backup stops the writers of a volume.
func (r *backupReview) staying(w object.Object, f object.BackupForecast) int {
	pods := query.DesiredPods(w)
	if w.Ref().Kind.PerNode() {
		pods = r.State.Count(object.KindNode)
	}
	switch {
	case !slices.Contains(f.Writers, w.Ref()):
		return pods
	case mountOf(w, f.Volume) != "":
		return 0
	}
	return max(0, pods-1)
}

func (r *backupReview) checkStop(f object.BackupForecast) {
	for _, ref := range f.Writers {
		w := r.workload(ref)
		pods, budget := query.DesiredPods(w), object.BudgetOf(w)
		stop, where := "A backup has to stop a pod of "+ref.String(), "each volume with a size in that workload"
		if mountOf(w, f.Volume) != "" {
			stop = fmt.Sprintf("A backup of %s has to stop all pods of %s at once", f.Volume.Address(), ref)
			where = fmt.Sprintf("volume %q", f.Volume.Name)
		}
		advice := fmt.Sprintf("To save the data without a stop, add a backup block to %s. %s", where, backupBlocks)
		switch {
		case ref.Kind == object.KindPod:
			if !object.TemplateOf(w).RunsToEnd() {
				r.warn("Backup can never run", fmt.Sprintf("A backup cannot stop %s, because no workload would start it again. %s", ref, advice))
			}
		case pods == 0 && !ref.Kind.PerNode():
		case budget != nil && r.staying(w, f) < budget.Least(pods):
			r.warn("Budget blocks every backup", fmt.Sprintf("%s, but its disruption budget requires %d to stay ready. %s", stop, budget.Least(pods), advice))
		default:
			if emptied := r.emptied(ref, f); len(emptied) > 0 {
				r.warn("Requests would fail during each backup", fmt.Sprintf("%s, so %s would have no ready pod. %s", stop, words.FirstThree(emptied), advice))
			} else if object.TemplateOf(w).PrimaryProbe() != nil {
				r.warn("Writes would pause during each backup", fmt.Sprintf("%s. The stop of its primary causes a switchover. %s", stop, advice))
			}
		}
	}
}

// emptied returns the services of a writer that keep no pod during a backup, and the ingresses that lead to them.
func (r *backupReview) emptied(writer object.Ref, f object.BackupForecast) (names []string) {
	for _, s := range r.servicesOf(writer) {
		keepsPod := slices.ContainsFunc(r.selected(s.Namespace, s.Spec.Selector), func(w object.Workload) bool {
			return w.Ref().Kind != object.KindJob && r.staying(w, f) > 0
		})
		if keepsPod {
			continue
		}
		names = append(names, s.Ref().Address())
		for _, in := range overlay.List[*object.Ingress](r.after, object.KindIngress) {
			leadsThere := slices.ContainsFunc(in.Destinations(), func(d object.Destination) bool { return d.Service == s.Ref() })
			if leadsThere && r.shows(in.Ref()) {
				names = append(names, in.Ref().Address())
			}
		}
	}
	return names
}

func (r *backupReview) servicesOf(workload object.Ref) []*object.Service {
	if r.services == nil {
		r.services = map[object.Ref][]*object.Service{}
		for _, s := range overlay.List[*object.Service](r.after, object.KindService) {
			if len(s.Spec.Selector) == 0 || !r.shows(s.Ref()) {
				continue
			}
			for _, w := range r.selected(s.Namespace, s.Spec.Selector) {
				r.services[w.Ref()] = append(r.services[w.Ref()], s)
			}
		}
	}
	return r.services[workload]
}

// checkDeclared warns of a backup block that the volume's node or pods cannot follow.
func (r *backupReview) checkDeclared(f object.BackupForecast) {
	if !r.shows(f.Volume) {
		return
	}
	if x, ok := state.Find[*object.PersistentVolume](r.State, f.Volume); ok {
		n, placed := state.Find[*object.Node](r.State, object.Ref{Kind: object.KindNode, Name: x.OnDisk()})
		if placed && n.Format() < object.DeclaredBackupsSince {
			r.warn("Backup needs a newer node", fmt.Sprintf("The backups of %s fail until you upgrade %s, whose release does not know the backup block of volumes.", f.Volume, n.Name))
		}
	}
	declared := r.after.Get(f.Volume).(*object.PersistentVolume).Spec.Backup // the block of a set is validated with its template
	hasContainer := func(ref object.Ref) bool {
		w := r.workload(ref)
		return declared.ContainerIn(object.TemplateOf(w), mountOf(w, f.Volume)) != nil
	}
	if declared.Dumps() && len(f.Writers) > 0 && !slices.ContainsFunc(f.Writers, hasContainer) {
		first := object.TemplateOf(r.workload(f.Writers[0])).Containers[0].Name
		r.warn("Backup can never run", fmt.Sprintf("No pod that writes %s has the container for its dump command. Name one in its backup block, as in container = %q.", f.Volume, first))
	}
}
