package object

import "slices"

// DefaultScheduling is the name of the scheduling that counts for all namespaces that no other one
// names.
const DefaultScheduling = "default"

// Algorithms of a scheduling.
const (
	AlgorithmSpread  = "spread"
	AlgorithmBinpack = "binpack"
)

// SchedulingSpec is how much the scheduler's scores count. Weights are in points, as those of a
// pod's constraints, spread and avoid blocks.
type SchedulingSpec struct {
	Namespaces  []string `json:"namespaces,omitempty" hcl:"namespaces" effect:"in_place" doc:"Namespaces that these settings apply to. Only the object named \"default\" omits this; it applies to all namespaces that no other one lists."`
	Algorithm   string   `json:"algorithm" hcl:"algorithm" default:"spread" enum:"spread,binpack" effect:"in_place" doc:"Placement algorithm. spread prefers the nodes with the most free CPU and memory. binpack prefers those with the least, so that other nodes stay empty."`
	Utilization int      `json:"utilization" hcl:"utilization" default:"50" effect:"in_place" doc:"Points for an empty node with spread, or for a full node with binpack. Partly used nodes get a proportional score."`
	SpreadZones int      `json:"spread_zones" hcl:"spread_zones" default:"200" effect:"in_place" doc:"Points subtracted from a zone for each pod of the same workload in it. Applies only to pods without spread blocks."`
	SpreadNodes int      `json:"spread_nodes" hcl:"spread_nodes" default:"100" effect:"in_place" doc:"Points subtracted from a node for each pod of the same workload on it. Applies only to pods without spread blocks."`
	Images      int      `json:"images,omitempty" hcl:"images" effect:"in_place" doc:"Points for a node that already has the pod's images. Default: 0."`
	Taints      int      `json:"taints" hcl:"taints" default:"500" effect:"in_place" doc:"Points subtracted from a node for each prefer_no_schedule taint that the pod does not tolerate."`
}

// Scheduling sets the weights of the scheduler's scores, for some namespaces or all.
type Scheduling struct {
	Meta `json:"meta"`
	Spec SchedulingSpec `json:"spec"`
}

func (o *Scheduling) SpecPtr() any   { return &o.Spec }
func (o *Scheduling) StatusPtr() any { return nil }
func (o *Scheduling) Clone() Object  { c := *o; return &c }

// StandardScheduling returns the weights that count without any scheduling.
func StandardScheduling() SchedulingSpec {
	var s SchedulingSpec
	SetDefaults(&s)
	return s
}

// mostPoints is the largest weight, as that of a pod's spread block.
const mostPoints = 1000

// A scheduling is read in each round, so its list is bounded.
const mostScheduled = 1000

func (s *SchedulingSpec) check(c *checker, at *step) {
	for _, x := range []struct {
		name   string
		points int
	}{{"utilization", s.Utilization}, {"spread_zones", s.SpreadZones}, {"spread_nodes", s.SpreadNodes}, {"images", s.Images}, {"taints", s.Taints}} {
		if x.points < 0 || x.points > mostPoints {
			c.fail(at.to(x.name), "Invalid weight", "%s is %d; it must be from 0 to %d points.", x.name, x.points, mostPoints)
		}
	}
	if len(s.Namespaces) > mostScheduled {
		c.fail(at.to("namespaces"), "Too many", "There are %d of them, and a scheduling has %d at most. Write those for most namespaces into scheduling %q.", len(s.Namespaces), mostScheduled, DefaultScheduling)
		return
	}
	seen := make(map[string]bool, len(s.Namespaces))
	for _, ns := range s.Namespaces {
		switch {
		case !IsName(ns):
			c.fail(at.to("namespaces"), "Invalid name", "%q is not the name of a namespace.", ns)
		case seen[ns]:
			c.fail(at.to("namespaces"), "Named twice", "%q is in the list twice.", ns)
		}
		seen[ns] = true
	}
}

// checkNamed refuses a scheduling for all namespaces whose name is not DefaultScheduling, so that
// there is one at most.
func (o *Scheduling) checkNamed(c *checker) {
	at := &step{name: "namespaces"}
	switch {
	case slices.Contains(c.unknown, "namespaces"):
	case o.Name == DefaultScheduling && o.Spec.Namespaces != nil:
		c.fail(at, "Default with namespaces", "scheduling %q counts for all namespaces that no other one names. Leave namespaces out, or give this one another name.", DefaultScheduling)
	case o.Name != DefaultScheduling && len(o.Spec.Namespaces) == 0:
		c.fail(at, "No namespaces", "Name the namespaces that it is for, or call it %q: that one counts for all others.", DefaultScheduling)
	}
}

// SchedulingConflict is a namespace that two schedulings name.
type SchedulingConflict struct {
	Namespace     string
	First, Second Ref
}

// SchedulingConflicts returns the namespaces that several of the schedulings name, in their order.
func SchedulingConflicts(all []*Scheduling) []SchedulingConflict {
	var out []SchedulingConflict
	by := map[string]Ref{}
	for _, s := range all {
		for _, ns := range s.Spec.Namespaces {
			if first, taken := by[ns]; taken && first != s.Ref() {
				out = append(out, SchedulingConflict{ns, first, s.Ref()})
			} else {
				by[ns] = s.Ref()
			}
		}
	}
	return out
}
