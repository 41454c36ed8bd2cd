package machines

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Saved is the content of a saved plan. Its steps are never replayed. Applying it plans again with its configuration,
// and runs the result if that stays within the approved steps.
type Saved struct {
	Config  Config  `json:"config"`
	Options Options `json:"options"`
	Plan    *Plan   `json:"plan"`
}

// Save returns a plan with what is needed to apply it later.
func Save(in Input, p *Plan) *Saved {
	s := &Saved{Config: in.Config, Options: in.Options, Plan: p}
	s.Config.ClusterID = p.ClusterID
	return s
}

// Resume returns what remains to be done. The caller adds the forecasts, and then calls Check.
func (s *Saved) Resume(facts map[string]Facts, c *Cluster) *Plan {
	options := s.Options
	// The saved mark has the machines that --reboot chose.
	options.Reboot = slices.DeleteFunc(slices.Clone(options.Reboot), func(word string) bool { return word != RebootNone })
	for _, f := range facts {
		// --allow-degraded accepted the damage before this plan, and not what its own steps have done since.
		if f.Mark != nil && f.Mark.Serial >= s.Plan.Mark.Serial {
			options.AllowDegraded = false
		}
	}
	return makePlan(Input{Config: s.Config, Facts: facts, Cluster: c, Options: options}, s.Plan.Mark.Reboots)
}

// Check returns an error if the result of Resume has a step or a consequence that was not approved. The order of the
// steps does not count, because it follows the leader.
func (s *Saved) Check(p *Plan) error {
	var accepted, added []string
	for _, step := range s.Plan.Steps {
		accepted = append(accepted, step.consequences()...)
	}
	for _, step := range p.Steps {
		if !slices.ContainsFunc(s.Plan.Steps, step.coveredBy) {
			added = append(added, step.String())
			continue
		}
		for _, consequence := range step.consequences() {
			if !slices.Contains(accepted, consequence) && !slices.Contains(added, consequence) {
				added = append(added, consequence)
			}
		}
	}
	if len(added) == 0 {
		return nil
	}
	return &object.Error{
		Code:    object.CodeStale,
		Message: "the machines have changed since the plan was made, and it does not cover this: " + strings.Join(added, "; "),
		Hint:    "Plan again.",
	}
}

func (s *Step) consequences() (list []string) {
	if s.RaisesFormat {
		list = append(list, "raise the cluster's format")
	}
	if s.Impact.API {
		list = append(list, "interrupt the API")
	}
	if s.Impact.Ingress {
		list = append(list, "interrupt all ingresses")
	}
	if s.Impact.AllPods {
		list = append(list, "stop all pods of "+s.Machine)
	}
	for _, pause := range s.Impact.Pauses {
		list = append(list, "pause "+pause.Ref.String())
	}
	return list
}

// coveredBy reports whether a step is an approved step, or what remains of one that was interrupted.
func (s *Step) coveredBy(approved Step) bool {
	if s.Machine == "" { // a snapshot, a rebalance, a test or the marks
		return true
	}
	if s.Machine != approved.Machine {
		return false
	}
	sameKind := s.Kind == approved.Kind
	sameRoles := approved.Roles.contains(s.Roles)
	joins := sameRoles && (approved.Kind == StepJoin || approved.Kind == StepCreate)
	switch s.Kind {
	case StepInstall:
		return sameKind || approved.Version != ""
	case StepGuard, StepUpdates, StepAwaitDNS, StepFinishRecovery:
		return sameKind
	case StepReaddress:
		return sameKind && s.Address == approved.Address
	case StepCreate, StepRecover, StepReboot:
		return sameKind && s.BootID == approved.BootID
	case StepJoin:
		return joins
	case StepIngress:
		return sameKind && s.Roles == approved.Roles || joins && s.Roles.Ingress
	case StepStart:
		return sameRoles && s.changesWithin(approved)
	case StepRestart:
		return sameKind && sameRoles && s.changesWithin(approved)
	case StepCordon, StepUncordon:
		return sameKind || approved.Kind == StepDrain || approved.Kind == StepRemove
	case StepDrain:
		return sameKind && s.MoveVolumes == approved.MoveVolumes
	case StepStop:
		return sameRoles && approved.Kind == StepRemove
	case StepRemove:
		sameLoss := !slices.ContainsFunc(s.Volumes, func(v Volume) bool { return !v.ApprovedBy(approved.Volumes) })
		sameRemoval := sameKind && sameRoles && sameLoss && s.BootID == approved.BootID
		return sameRemoval || joins && s.Reason == reasonHalfJoined
	case StepLeave:
		return sameKind && sameRoles || joins
	}
	return false
}

// changesWithin reports whether a step replaces only the version and the flags that an approved step replaces.
func (s *Step) changesWithin(approved Step) bool {
	version := s.FromVersion == "" || s.FromVersion == approved.FromVersion
	flags := s.Flags == nil || approved.Flags != nil && slices.Equal(s.FromFlags, approved.FromFlags)
	return version && flags
}
