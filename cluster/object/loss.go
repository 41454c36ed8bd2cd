package object

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// GuardMaxOutage is the name of the guard that LossOptions.MaxOutage sets.
const GuardMaxOutage = "max-outage"

// LossOptions extend a node-loss operation. If it names neither nodes nor masters, each machine is lost in turn.
type LossOptions struct {
	Masters   []string  `json:"masters,omitempty"`    // whose machines are lost together with the operation's nodes
	Zones     bool      `json:"zones,omitempty"`      // each zone is lost in turn, too
	MaxOutage *Duration `json:"max_outage,omitempty"` // a longer or unknown outage breaks GuardMaxOutage
	Namespace string    `json:"namespace,omitempty"`  // the report covers only this one, though with all its dependencies
}

// LossReport says what the loss of machines means for sites, services and data.
type LossReport struct {
	// Verdicts has the worst verdict of each ingress, service and stateful set over all scenarios.
	Verdicts    []LossVerdict  `json:"verdicts"`
	Scenarios   []LossScenario `json:"scenarios"`
	Masters     int            `json:"masters"`                // the number of voting masters
	Down        []string       `json:"already_down,omitempty"` // such as "node n1" and "master m2"
	Assumptions []string       `json:"assumptions,omitempty"`
}

// LossScenario is the result of a power cut of some machines at the same moment.
type LossScenario struct {
	Machines    []string `json:"machines"`
	Zone        string   `json:"zone,omitempty"`
	MastersLeft int      `json:"masters_left"`
	NoMajority  bool     `json:"no_majority,omitempty"` // of the masters
	// Affected leaves out what is unaffected or already down.
	Affected []LossVerdict `json:"affected,omitempty"`
	// Members are the members of stateful sets whose own names stop answering.
	Members []LossVerdict `json:"members,omitempty"`
	Data    []LossData    `json:"data,omitempty"`
}

// Name returns the zone or the machines of the scenario.
func (s *LossScenario) Name() string {
	if s.Zone != "" {
		return "zone " + s.Zone
	}
	return strings.Join(s.Machines, "+")
}

// LossOutcome says whether and how something serves again after a loss.
type LossOutcome string

// The outcomes of a loss.
const (
	LossUnaffected  LossOutcome = "unaffected"
	LossBack        LossOutcome = "back"
	LossUnknown     LossOutcome = "unknown" // it depends on a program whose behavior is not declared
	LossNeedsPerson LossOutcome = "needs_person"
	LossDown        LossOutcome = "down" // already before the loss
)

// lossOutcomes is ordered from the best outcome to the worst.
var lossOutcomes = []LossOutcome{LossUnaffected, LossBack, LossUnknown, LossNeedsPerson, LossDown}

// LossVerdict is what the clients of an ingress, a service, a stateful set or one of its members see.
type LossVerdict struct {
	Ref     Ref         `json:"ref"`
	Name    string      `json:"name,omitempty"` // the host name that clients use
	Outcome LossOutcome `json:"verdict"`
	Seconds int         `json:"seconds,omitempty"` // from the power cut until it is back
	Via     []Ref       `json:"via,omitempty"`     // the chain of dependencies that leads to the cause
	Cause   string      `json:"cause,omitempty"`
	Remedy  string      `json:"remedy,omitempty"` // the change that would improve the verdict
}

// Compare orders verdicts from the best to the worst.
func (v LossVerdict) Compare(other LossVerdict) int {
	return cmp.Or(slices.Index(lossOutcomes, v.Outcome)-slices.Index(lossOutcomes, other.Outcome), v.Seconds-other.Seconds)
}

// Summary returns the verdict in a few words, such as "back after 30s".
func (v LossVerdict) Summary() string {
	switch v.Outcome {
	case LossBack:
		return "back after " + Duration(time.Duration(v.Seconds)*time.Second).String()
	case LossUnknown:
		return "depends on a program"
	case LossNeedsPerson:
		return "needs a person"
	case LossDown:
		return "already down"
	default:
		return string(v.Outcome)
	}
}

// LossData is a volume on the disk of a lost machine.
type LossData struct {
	Volume Ref       `json:"volume"`
	Node   string    `json:"node"`
	Copies int       `json:"copies"`          // that ready members of its replicated set keep on other machines
	Backup time.Time `json:"backup,omitzero"` // the time of its newest backup
	// ArchiveLag is the declared age of the writes that its archive may lack. It is zero without an archive.
	ArchiveLag Duration `json:"archive_lag,omitzero" older:"omit"`
}
