package loss

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// leastWithMajority is the size of the smallest set whose majority can outlast the loss of a member.
const leastWithMajority = 3

func memberRef(set *object.StatefulSet, i int) object.Ref {
	return object.Ref{Kind: object.KindPod, Namespace: set.Namespace, Name: object.MemberName(set.Name, i)}
}

// survivors counts the members of a set that serve throughout.
func (s *scenario) survivors(set *object.StatefulSet) (n int) {
	for p := range s.State.PodsOf(set.Ref()) { // during a rename, some still have their former names
		if p.Spec.Ordinal < set.Replicas() && servesIn(s.during, p.Ref()) {
			n++
		}
	}
	return n
}

// ofMember returns when the name of a member answers.
func (s *scenario) ofMember(set *object.StatefulSet, i int) object.LossVerdict {
	ref := memberRef(set, i)
	v := unaffected
	switch p, exists := state.Find[*object.Pod](s.after, ref); {
	case servesIn(s.during, ref):
	case exists && isServing(p):
		v = through(set.Ref(), s.replaced(set.Ref(), p.Status.ReadySince.Sub(s.Now)))
	default:
		v = through(set.Ref(), s.notReplaced(set.Ref()))
	}
	v.Ref = ref
	v.Name = ref.Name + "." + set.Name
	return v
}

// ofSet returns whether the remaining members of a set can work without the missing ones.
func (s *scenario) ofSet(set *object.StatefulSet) object.LossVerdict {
	members, left := set.Replicas(), s.survivors(set)
	if left == members || members == 1 {
		return unaffected // the verdicts of its services say the rest
	}
	hasProbe := set.Spec.Pod.PrimaryProbe() != nil
	coordinates := members >= leastWithMajority && s.graph.coordinators[set.Ref()]
	keepsBudget := set.Spec.Budget != nil && left >= set.Spec.Budget.Least(members)
	votes := hasProbe || coordinates || set.Spec.Replicated
	needsMajority := votes && members >= leastWithMajority && !keepsBudget
	switch {
	case needsMajority && left <= members/2:
		return s.ofLostMajority(set)
	case len(s.stopped[set.Ref()]) == 0 || left == 0:
	case hasProbe:
		s.assume(set.Ref(), "A new primary takes over within the declared time, and the loss of a replica stops no writes.")
	case !s.operatorOf(set).IsZero():
		return s.unknown(set)
	case coordinates:
		s.assume(set.Ref(), "%s works with a majority of its members.", set.Ref().Address())
	case keepsBudget:
		s.assume(set.Ref(), "A stateful set works with as many members as its disruption budget keeps.")
	default:
		return s.unknown(set)
	}
	return unaffected
}

// ofLostMajority returns when a set has a majority of its members again.
func (s *scenario) ofLostMajority(set *object.StatefulSet) object.LossVerdict {
	name, members, left := set.Ref().Address(), set.Replicas(), s.survivors(set)
	cause := fmt.Sprintf("%s has no majority, with %d of %d members", name, left, members)
	remedy := spreadMembers(set)
	if s.noMajority && set.Spec.Pod.StopWhenCutOff != 0 {
		remedy = spreadMasters
	}
	lacking := members/2 + 1 - left
	if times := s.returns(s.after.PodsOf(set.Ref())); len(times) >= lacking {
		return backAfter(times[lacking-1], cause, remedy)
	}
	return needsPerson(cause, remedy)
}

// ofRole returns when a set with a primary probe has a member for the clients of a service. Those of a service without
// a role are expected to look for the primary themselves.
func (s *scenario) ofRole(set *object.StatefulSet, role object.ServiceRole) object.LossVerdict {
	name := set.Ref().Address()
	primary := s.State.PrimaryOf(set.Ref())
	switch {
	case role == object.ServiceRoleReplica:
		return s.ofReplicas(set)
	case primary != nil && servesIn(s.during, primary.Ref()):
		return unaffected
	case primary == nil || len(s.stopped[set.Ref()]) == 0:
		return needsPerson(name+" has no ready primary", "")
	case s.survivors(set) == 0:
		return unaffected // the service waits for a replacement instead
	case s.noMajority && role == object.ServiceRolePrimary:
		return needsPerson("no service follows the new primary of "+name+" without a majority of the masters", spreadMasters)
	}
	takeover := max(set.Spec.Pod.PrimaryProbe().Takeover.D(), s.election())
	return backAfter(takeover, "another member of "+name+" becomes primary, as declared", "")
}

// ofReplicas returns when a set has a ready member besides its primary.
func (s *scenario) ofReplicas(set *object.StatefulSet) object.LossVerdict {
	lacking := 2 - s.survivors(set)
	if lacking <= 0 {
		return unaffected
	}
	if times := s.returns(s.after.PodsOf(set.Ref())); len(times) >= lacking {
		return s.replaced(set.Ref(), times[lacking-1])
	}
	name := set.Ref().Address()
	if set.Replicas() < leastWithMajority {
		return needsPerson(name+" has no replica left", "Add a member to "+name+".")
	}
	return needsPerson(name+" has no replica left", spreadMembers(set))
}

func spreadMembers(set *object.StatefulSet) string {
	return "Keep all members of " + set.Ref().Address() + " ready, each on its own machine and in its own zone."
}

// operatorOf returns the resource type whose controller manages a set, if there is one.
func (s *scenario) operatorOf(set *object.StatefulSet) object.Ref {
	t, ok := state.Find[*object.ResourceType](s.State, object.Ref{Kind: object.KindResourceType, Name: set.Instance.Kind.Type()})
	if !ok || t.Spec.Controller == "" {
		return object.Ref{}
	}
	return t.Ref()
}

// mayBeRedirected reports whether a program could point a service of a set at a remaining member.
func (s *scenario) mayBeRedirected(set *object.StatefulSet) bool {
	hasProgram := set.Spec.Pod.Identity || !s.operatorOf(set).IsZero()
	return hasProgram && !s.noMajority && len(s.stopped[set.Ref()]) > 0 && s.survivors(set) > 0
}

// unknown describes a set whose reaction to the loss of a member is not declared.
func (s *scenario) unknown(set *object.StatefulSet) object.LossVerdict {
	name := set.Ref().Address()
	v := object.LossVerdict{
		Outcome: object.LossUnknown,
		Cause:   name + " loses a member, and does not declare whether the others take over",
		Remedy:  "Give " + name + " a primary probe, or a disruption_budget if any member can serve.",
	}
	if operator := s.operatorOf(set); !operator.IsZero() {
		v.Cause = name + " loses a member, and the operator of " + operator.Address() + " has to react"
		v.Remedy = "Give " + name + " a primary probe, which declares the time of a takeover."
	}
	return v
}

// dataRemedy returns how a workload with local volumes could outlast a machine.
func (s *scenario) dataRemedy(w object.Ref) string {
	set, ok := state.Find[*object.StatefulSet](s.State, w)
	switch {
	case !ok:
		return "Keep the files of " + w.Address() + " in an object store or on shared storage."
	case s.survivors(set) > 0:
		return "Let the clients of " + w.Address() + " use a service with a role, instead of one member."
	}
	return "Replicate " + w.Address() + " across machines, as members = 3 does in the PostgreSQL module."
}

// dataAtRisk returns the volumes on the lost disks.
func (s *scenario) dataAtRisk() (data []object.LossData) {
	for _, node := range s.nodes {
		for x := range s.State.VolumesOf(object.Ref{Kind: object.KindNode, Name: node}) {
			if x.OnDisk() != node || x.GoesWithNode() {
				continue
			}
			d := object.LossData{Volume: x.Ref(), Node: node, Copies: s.copiesOf(x)}
			if saved := x.NewestBackup(); saved != nil {
				d.Backup = saved.Time
				if set, _ := s.State.Get(x.Spec.Of); x.DeclaredBackup(set).Archives() {
					d.ArchiveLag = x.DeclaredBackup(set).ArchiveLag
					s.assume(x.Ref(), "The archive of a volume works as declared, which berth backup verify tests.")
				}
			}
			data = append(data, d)
		}
	}
	return data
}

// copiesOf counts the ready members on other machines that hold the same data as a volume.
func (s *scenario) copiesOf(x *object.PersistentVolume) (n int) {
	set, ok := state.Find[*object.StatefulSet](s.State, x.Spec.Of)
	if !ok || !set.Spec.Replicated {
		return 0
	}
	inUse := len(slices.Collect(s.State.PodsMounting(x.Ref()))) > 0 // a kept volume may have other data
	for p := range s.State.PodsOf(set.Ref()) {
		if inUse && isServing(p) && !s.isOff(p) {
			s.assume(x.Ref(), "The ready members of a replicated set have all confirmed writes.")
			n++
		}
	}
	return n
}
