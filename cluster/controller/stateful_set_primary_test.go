package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// database models a program that elects its primary, and promotes the highest ready member three seconds after the
// primary has ended. That is the worst choice for an update by index. Members with the image ok:replica are never promoted.
type database struct {
	*world
	primary  *object.Pod
	vacant   time.Time
	only     string   // if set, no other member is promoted
	unaware  string   // this member claims the role without having it, until it is stopped
	promoted []string // since the set was healthy
	stopped  []string
}

func withPrimary(s *object.StatefulSet) {
	probe := &object.PrimaryProbe{}
	object.SetDefaults(probe)
	probe.Exec = &object.ExecProbe{Command: []string{"is-primary"}}
	s.Spec.Pod.Containers[0].Primary = probe
}

// runDatabase makes a world run a healthy set of three with a primary, and with the services primary and replica.
func runDatabase(w *world, primary string, change ...func(*object.StatefulSet)) *database {
	w.t.Helper()
	d := &database{world: w, only: primary}
	w.program = d.step
	w.waitForPhase(w.commit(one(db("ok:1", 3, append(change, withPrimary)...))), object.RevisionHealthy)
	for _, role := range []object.ServiceRole{object.ServiceRolePrimary, object.ServiceRoleReplica} {
		s := service(string(role))
		s.Stack, s.Spec.Role, s.Spec.Selector = "", role, map[string]string{object.LabelSet: "db"}
		w.put(s)
	}
	w.passTime(time.Minute)
	d.only, d.promoted = "", nil
	seen := map[string]bool{}
	w.watch = func(v *state.Snapshot) {
		for p := range state.All[*object.Pod](v, object.KindPod) {
			if id := fmt.Sprint(p.Name, p.Created); p.Spec.Stop && !seen[id] {
				seen[id] = true
				d.stopped = append(d.stopped, p.Name)
			}
		}
	}
	return d
}

func (d *database) isPrimary(p *object.Pod) bool {
	return d.primary != nil && p.Name == d.primary.Name && p.Created == d.primary.Created && !p.Terminal()
}

func (d *database) promote(name string) {
	d.primary = d.pod(name)
	d.promoted = append(d.promoted, name)
}

// step holds an election if one is due, and reports the probes. It returns the time of the next election.
func (d *database) step() (next time.Time) {
	pods := slices.Collect(state.All[*object.Pod](d.view(), object.KindPod))
	if d.primary != nil && (!slices.ContainsFunc(pods, d.isPrimary) || d.dead[d.primary.Spec.Node]) {
		d.primary, d.vacant = nil, d.now
	}
	if due := d.vacant.Add(3 * time.Second); d.now.Before(due) {
		next = due
	}
	for _, p := range slices.Backward(pods) {
		if p.Spec.Node == "" || d.dead[p.Spec.Node] {
			continue
		}
		eligible := p.Status.Ready && d.view().Template(p).Containers[0].Image != "ok:replica" && (d.only == "" || d.only == p.Name)
		if d.primary == nil && next.IsZero() && eligible {
			d.promote(p.Name)
		}
		c := object.Changeset{Author: "nodes"}
		p = d.pod(p.Name)
		claims := d.isPrimary(p) || p.Name == d.unaware && !slices.Contains(d.stopped, p.Name)
		if status := p.Status; d.view().HasRoles(p) && status.Primary != claims {
			status.Primary = !status.Primary
			c.SetStatus(p, &status)
		}
		d.view().AssignRoles(&c, p.Spec.Node)
		d.apply(c)
	}
	return next
}

func (d *database) assertHistory(stopped, promoted string) {
	d.t.Helper()
	if strings.Join(d.stopped, " ") != stopped || strings.Join(d.promoted, " ") != promoted {
		d.t.Fatalf("stopped %v and promoted %v, want [%s] and [%s]:\n%s", d.stopped, d.promoted, stopped, promoted, d.dump())
	}
}

// assertServed checks the pods that nodes may use for a service.
func (d *database) assertServed(service, want string) {
	d.t.Helper()
	d.runUntilIdle()
	e, _ := state.Find[*object.Endpoints](d.view(), ref(object.KindEndpoints, service))
	var got []string
	for _, x := range e.Spec.Ready {
		got = append(got, x.Pod)
	}
	for _, x := range e.Spec.NotReady {
		if x.Lost {
			got = append(got, "lost "+x.Pod)
		}
	}
	if strings.Join(got, " ") != want {
		d.t.Fatalf("the service %s leads to %v, want [%s]", service, got, want)
	}
}

func TestServicesFollowThePrimary(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	d.assertServed("primary", "db-0")
	d.assertServed("replica", "db-1 db-2")

	d.dead["n1"] = true
	d.passTime(3 * time.Second)
	d.assertServed("primary", "db-2")
	d.assertServed("replica", "db-1")

	d.only = "none"
	d.put(d.pod("db-2").Stopped(object.StopRequested))
	d.passTime(time.Second)
	d.assertServed("primary", "db-2")
	d.passTime(time.Minute)
	d.assertServed("primary", "")

	d.promote("db-1")
	d.assertServed("primary", "db-1")
	d.setNodeLost("n2", true)
	d.assertServed("primary", "lost db-1")
	d.promote("db-2")
	d.assertServed("primary", "db-2")
}

// The probe of db-0 passes all the time, so its node has no change to report when it is promoted again.
func TestHeartbeatReturnsTheRoleToAStandingClaim(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	d.unaware = "db-0"
	d.promote("db-1")
	d.assertServed("primary", "db-1")

	d.promote("db-0")
	d.passTime(5 * time.Second)
	d.assertServed("primary", "db-0")
}

func TestUpdateReplacesThePrimaryLast(t *testing.T) {
	for _, c := range []struct{ primary, stopped, promoted string }{
		{"db-0", "db-2 db-1 db-0", "db-2"},
		{"db-1", "db-2 db-0 db-1", "db-2"},
		{"db-2", "db-1 db-0 db-2", "db-1"},
	} {
		d := runDatabase(newWorld(t, 3), c.primary)
		d.only = c.promoted
		d.waitForPhase(d.commit(one(db("ok:2", 3, withPrimary))), object.RevisionHealthy)
		d.assertHistory(c.stopped, c.promoted)
	}
}

func TestUpdateFollowsARoleThatMoves(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	update := d.commit(one(db("ok:2", 3, withPrimary)))
	d.runUntilIdle()
	d.primary, d.only = nil, "none"
	d.passTime(40 * time.Second)
	d.assertHistory("db-2", "")
	d.only = ""
	d.promote("db-1")
	d.waitForPhase(update, object.RevisionHealthy)
	d.assertHistory("db-2 db-0 db-1", "db-1 db-2")
}

func TestUpdateWaitsForAFormerPrimary(t *testing.T) {
	for name, stepsDown := range map[string]bool{"it steps down": true, "it keeps its claim": false} {
		t.Run(name, func(t *testing.T) {
			d := runDatabase(newWorld(t, 3), "db-1")
			d.only, d.unaware = "db-0", "db-1"
			d.setNodeLost("n2", true)
			d.passTime(5 * time.Minute)
			update := d.commit(one(db("ok:2", 3, withPrimary)))
			d.passTime(time.Minute)

			d.setNodeLost("n2", false)
			d.passTime(20 * time.Second)
			d.assertHistory("", "db-0")
			d.assertServed("replica", "db-2")

			if stepsDown {
				d.unaware = ""
				d.passTime(time.Second)
				d.assertHistory("db-2", "db-0")
			}
			d.only = "db-2"
			d.waitForPhase(update, object.RevisionHealthy)
			d.assertHistory("db-2 db-1 db-0", "db-0 db-2")
		})
	}
}

func TestCanaryIsAReplica(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-2")
	d.commit(one(db("ok:2", 3, withPrimary, canary(1))))
	const paused = "0 ok:1 n1, 1 ok:2 n2, 2 ok:1 n3"
	d.assertMembersStay(paused, 5*time.Minute)
	d.put(d.pod("db-2").Stopped(object.StopRequested))
	d.assertMembersStay(paused, 5*time.Minute)
}

func TestVersionWithoutAPrimaryIsReverted(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-1")
	d.commit(one(db("ok:replica", 3, withPrimary)))
	d.until("the rollout fails", func(v *state.Snapshot) bool {
		rev, _ := v.NewestRevision("shop")
		return rev.Spec.Cause == object.CauseRevert
	})
	if !strings.Contains(d.dump(), object.ReasonNoPrimary) {
		t.Errorf("the failure lacks its reason:\n%s", d.dump())
	}
	d.assertMembersStay(three, time.Minute)
	d.assertHistory("db-2 db-0 db-1 db-2 db-1 db-0", "db-2")
}

func TestUpdateRepairsASetWithoutAPrimary(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	d.primary, d.only = nil, "none"
	update := d.commit(one(db("ok:2", 3, withPrimary)))
	d.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
	if h := d.set().Health(); h.State != object.HealthWaits || h.Message != awaitsPrimary {
		t.Fatalf("health without a primary: %+v", h)
	}
	d.only = ""
	d.waitForPhase(update, object.RevisionHealthy)
}

func TestBackupStopsThePrimaryLast(t *testing.T) {
	d := runDatabase(backedUpSet(t, ""), "db-0")
	d.beginBackup()
	d.doStep(object.BackupFinish)
	d.passTime(time.Minute)
	d.assertHistory("db-1 db-2 db-0", "db-2")
	if run := d.backup().Status.Run; run.Saved != 3 {
		t.Errorf("run: %+v", run)
	}
}

func TestRenameReplacesThePrimaryLast(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-2")
	d.only = "store-0"
	next := db("ok:1", 3, withPrimary, func(s *object.StatefulSet) { s.Name = "store" })
	p := &object.Plan{Stack: "shop", Waves: 1, OnFailure: "revert", Changes: []object.PlannedChange{{
		Ref: next.Ref(), From: d.set().Ref(), Actions: []string{object.ActionUpdate}, Wave: 1,
		Before: object.Any{Object: object.Renamed(d.set(), next.Ref())}, After: object.Any{Object: next},
	}}}
	number := d.stack("shop").Spec.Revision + 1
	d.apply(object.CommitPlan(p, d.stack("shop"), number, "ann", d.now))
	d.waitForPhase(number, object.RevisionHealthy)
	d.assertHistory("db-1 db-0 db-2", "store-0")
}

func TestRoleIsAddedTogetherWithTheProbe(t *testing.T) {
	d := &database{world: newWorld(t, 3), only: "db-0"}
	d.program = d.step
	front := func(role object.ServiceRole) *object.Service {
		s := service("front")
		s.Spec.Role, s.Spec.Selector = role, map[string]string{object.LabelSet: "db"}
		return s
	}
	d.waitForPhase(d.commit(one(db("ok:1", 3), front(""))), object.RevisionHealthy)
	update := d.commit(one(db("ok:1", 3, withPrimary), front(object.ServiceRolePrimary)))
	d.passTime(time.Second)
	d.assertServed("front", "db-0 db-1")
	d.only = "db-2"
	d.waitForPhase(update, object.RevisionHealthy)
	d.assertServed("front", "db-2")
}

func TestRevertReplacesThePrimaryLast(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0")
	d.commit(one(db("ok:2", 3, withPrimary), bare("late", "never:1")))
	d.waitForMembers("0 ok:2 n1, 1 ok:2 n2, 2 ok:2 n3")
	d.assertHistory("db-2 db-1 db-0", "db-2")
	d.only, d.promoted = "db-1", nil
	d.waitForMembers(three)
	if len(d.promoted) != 1 {
		t.Errorf("the revert has promoted %v", d.promoted)
	}
}

func TestUpdateSucceedsWhileThePrimaryIsAway(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0", func(s *object.StatefulSet) { s.Spec.Replicas = 2 })
	d.only = "none"
	d.setNodeLost("n1", true)
	d.passTime(time.Minute)
	d.waitForPhase(d.commit(one(db("ok:2", 2, withPrimary))), object.RevisionHealthy)
	d.assertServed("primary", "lost db-0")
}

func TestLostReplicaExcusesOnlyARevert(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-0", func(s *object.StatefulSet) { s.Spec.Replicas = 2 })
	d.only = "none"
	d.setNodeLost("n2", true)
	d.passTime(time.Minute)
	d.commit(one(db("ok:2", 2, withPrimary)))
	d.until("the update has been reverted", func(v *state.Snapshot) bool {
		rev, _ := v.NewestRevision("shop")
		return rev.Spec.Cause == object.CauseRevert && rev.Status.Phase == object.RevisionHealthy
	})
}

func TestBackupDumpsOnlyThePrimary(t *testing.T) {
	w := runDatabase(backedUpSet(t, ""), "db-1", func(s *object.StatefulSet) {
		s.Spec.Replicated = true
		s.Spec.Pod.Volumes[0].Backup = &object.VolumeBackupSpec{Dump: []string{"dump"}, Load: []string{"load"}}
	})
	w.beginBackup()
	w.doStep(object.BackupFinish)
	for _, name := range []string{"db-0-data", "db-1-data", "db-2-data"} {
		x := w.volume(name)
		wasSaved := x.Spec.Task != nil
		if last := x.Status.Backup; last == nil || last.Volume.Name != "db-1-data" || wasSaved != (name == "db-1-data") {
			t.Errorf("%s has the backup %+v and the task %+v", name, last, x.Spec.Task)
		}
	}
}

// The member without the probe returns after the rollout has ended. It is the only pod while the other one is recreated.
func TestReturningMemberIsNotASingleServer(t *testing.T) {
	replicated := func(s *object.StatefulSet) { s.Spec.Replicated = true }
	d := &database{world: newWorld(t, 3)}
	d.program = d.step
	d.waitForPhase(d.commit(one(db("ok:1", 2, replicated))), object.RevisionHealthy)
	d.setNodeLost("n1", true)
	d.passTime(time.Minute)
	d.waitForPhase(d.commit(one(db("ok:2", 2, replicated, withPrimary))), object.RevisionHealthy)

	d.watch = d.assertFirstMemberIsSpare
	d.put(d.pod("db-1").Stopped(object.StopRequested))
	d.setNodeLost("n1", false)
	d.waitForMembers("0 ok:2 n1, 1 ok:2 n2")
}

func TestRemovalOfTheProbeWaitsForAnElection(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-2")
	d.only = "none"
	update := d.commit(one(db("ok:2", 2)))
	d.passTime(40 * time.Second)
	d.assertHistory("db-2", "")
	d.only = "db-1"
	d.waitForPhase(update, object.RevisionHealthy)
	if want := []string{"db-2", "db-0", "db-1"}; !slices.Equal(d.stopped, want) {
		t.Errorf("stopped %v, want %v", d.stopped, want)
	}
}

func TestScaleDownKeepsThePrimaryWhileAMemberStarts(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-2")
	d.watch = func(v *state.Snapshot) {
		members := v.PodSet(d.set().Ref())
		if primary := members.Member(2); primary != nil && primary.Spec.Stop && members.Count(state.PodReady) < 2 {
			t.Fatalf("the primary was stopped while a remaining member was not ready:\n%s", d.dump())
		}
	}
	d.put(d.pod("db-1").Stopped(object.StopRequested))
	d.waitForPhase(d.commit(one(db("ok:1", 2, withPrimary))), object.RevisionHealthy)
	d.waitForMembers("0 ok:1 n1, 1 ok:1 n2")
}

func TestScaleDownFailsIfTheRemainingReplicaBecomesUnready(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-2")
	d.only = "none"
	n := d.commit(one(db("ok:1", 1, withPrimary)))
	d.until("the set has no primary", func(*state.Snapshot) bool { return !d.set().Status.NoPrimarySince.IsZero() })
	d.busy, d.only = d.now, "db-2"
	d.until("the revision has a result", func(*state.Snapshot) bool { return d.revision(n).Status.Phase != object.RevisionRunning })
	if got := d.revision(n).Status; got.Reason != object.ReasonNoPrimary {
		t.Fatalf("the revision is %s with the reason %q:\n%s", got.Phase, got.Reason, d.dump())
	}
	d.until("the revert has brought the primary back", func(v *state.Snapshot) bool { return v.PrimaryOf(d.set().Ref()) != nil })
}

// The specification changes just after the second member has ended, before the set has created its successor.
func TestSetOfTwoWithOnePodIsNotASingleServer(t *testing.T) {
	replicated := func(s *object.StatefulSet) { s.Spec.Replicated = true }
	d := &database{world: newWorld(t, 3)}
	d.program = d.step
	d.waitForPhase(d.commit(one(db("ok:1", 2, replicated))), object.RevisionHealthy)

	d.watch = d.assertFirstMemberIsSpare
	set := d.set()
	next := set.Clone().(*object.StatefulSet)
	next.Spec.Pod = db("ok:2", 2, withPrimary).Spec.Pod
	c := object.Changeset{Author: "ann"}
	c.Delete(d.pod("db-1"))
	c.Update(set, next)
	d.apply(c)
	d.passTime(5 * time.Minute)
	if !d.view().HasRoles(d.pod("db-0")) {
		t.Fatalf("the rollout has not ended:\n%s", d.dump())
	}
}

// assertFirstMemberIsSpare fails if the first member is being stopped while no other one is ready.
func (d *database) assertFirstMemberIsSpare(v *state.Snapshot) {
	members := v.PodSet(d.set().Ref())
	if first := members.Member(0); first != nil && first.Spec.Stop && members.Count(state.PodReady) == 0 {
		d.t.Fatalf("the last member was stopped:\n%s", d.dump())
	}
}

// The lost primary still serves, so the members elect no other. Its stop waits for its node, and the revert must not.
func TestRevertSucceedsWhileAStoppedPrimaryIsAway(t *testing.T) {
	d := runDatabase(newWorld(t, 3), "db-2")
	d.only = "none"
	d.setNodeLost("n3", true)
	d.passTime(time.Minute)
	d.commit(one(db("ok:2", 2, withPrimary)))
	d.until("the revert has ended", func(v *state.Snapshot) bool {
		rev, _ := v.NewestRevision("shop")
		return rev.Spec.Cause == object.CauseRevert && rev.Status.Phase.Final()
	})
	if rev, _ := d.view().NewestRevision("shop"); rev.Status.Phase != object.RevisionHealthy {
		t.Fatalf("the revert has failed:\n%s", d.dump())
	}
}
