package object

import (
	"fmt"
	"strconv"
	"time"
)

// Update is the way from one version of a deployment to the next.
type Update struct {
	Strategy         string       `json:"strategy" hcl:"strategy" default:"rolling" enum:"rolling,canary,blue_green,recreate" doc:"Update strategy. rolling replaces pods gradually. canary shifts connections to the new version in weighted steps. blue_green starts all new pods and then switches all connections at once. recreate stops all old pods before it starts new ones."`
	Surge            Amount       `json:"surge" hcl:"surge" default:"25%" doc:"Maximum number of pods above replicas during an update. A percentage is rounded up."`
	Unavailable      Amount       `json:"unavailable" hcl:"unavailable" default:"0" doc:"Maximum number of unavailable pods, out of replicas, during an update. A percentage is rounded down."`
	MinReadyTime     Duration     `json:"min_ready_time,omitempty" hcl:"min_ready_time" doc:"How long a new pod must stay ready before it counts as available. If this is unset and any container lacks a readiness probe, the pod must run for 10s."`
	ProgressDeadline Duration     `json:"progress_deadline" hcl:"progress_deadline" default:"2m" doc:"The rollout fails if it makes no progress for this long."`
	Steps            []CanaryStep `json:"steps,omitempty" hcl:"step,block" doc:"Steps of a canary update, in order. In a rolling update, the points at which it pauses."`
	Checks           []Check      `json:"checks,omitempty" hcl:"check,block" doc:"Background checks that run alongside the steps until the rollout is complete. Each must have a result before it can complete."`
	By               string       `json:"by,omitempty" hcl:"by" doc:"Node attribute or label, usually \"zone\", by which a rolling update proceeds. The pods of one zone are replaced and available before the next zone starts. Nodes without the attribute come last."`
	Zones            *Zones       `json:"zones,omitempty" hcl:"zones,block" doc:"Order of the zones and pauses between them. Requires by."`
	BlueGreen        *BlueGreen   `json:"blue_green,omitempty" hcl:"blue_green,block" doc:"When a blue-green update switches traffic, and how long an instant rollback stays possible."`
	OnFailure        string       `json:"on_failure" hcl:"on_failure" default:"revert" enum:"revert,pause" doc:"What happens when the rollout fails. revert rolls back the whole revision, and pause waits for you to intervene."`

	TolerateRestarts bool `json:"tolerate_restarts,omitempty" hcl:"tolerate_restarts" doc:"Lets the containers of a new pod restart until progress_deadline, for example while their database starts. By default, the third crash fails the rollout."`
}

// BlueGreen is how the connections go over from all old pods to all new ones.
type BlueGreen struct {
	After       Duration `json:"after,omitempty" hcl:"after" doc:"How long all new pods must be ready before traffic is switched."`
	Manual      bool     `json:"manual,omitempty" hcl:"manual" doc:"Waits for berth rollout promote before switching traffic."`
	Keep        Duration `json:"keep" hcl:"keep" default:"5m" doc:"How long the old pods keep running after the switch. During this time, a rollback needs to start no pods."`
	Checks      []Check  `json:"checks,omitempty" hcl:"check,block" doc:"Checks that run once all new pods are ready and must pass before the switch."`
	ChecksAfter []Check  `json:"checks_after,omitempty" hcl:"check_after,block" doc:"Checks that must pass after the switch. The old pods are kept until then, and a failure switches traffic back immediately."`
}

// Switch is how the connections of a blue-green update go over.
func (u *Update) Switch() BlueGreen {
	if u.BlueGreen != nil {
		return *u.BlueGreen
	}
	return BlueGreen{Keep: Duration(5 * time.Minute)}
}

// CanaryStep is a part of the way of a canary: first the pods, then the
// connections, then the pause. A rolling update has steps without a weight.
type CanaryStep struct {
	Name   string   `json:"name" hcl:"name,label" doc:"Name of the step."`
	Weight int      `json:"weight" hcl:"weight" doc:"Percentage of connections that the new version gets, in all of its services. It cannot be lower than in the previous step. Required for canary updates."`
	Scale  Amount   `json:"scale,omitzero" hcl:"scale" doc:"Number of pods of the new version: at least one, and no fewer than in the previous step. Required for rolling updates. Default: weight percent of replicas."`
	Pause  Duration `json:"pause,omitempty" hcl:"pause" doc:"How long to pause after the step is reached."`
	Manual bool     `json:"manual,omitempty" hcl:"manual" doc:"Waits for berth rollout promote before continuing."`
	Checks []Check  `json:"checks,omitempty" hcl:"check,block" doc:"Checks that must pass before the next step. They run during the pause and before a manual promotion."`
}

// AfterSwitch is CheckStatus.Step of the checks that a blue-green update has after the
// connections went over.
const AfterSwitch = "switch"

// CanaryStatus is how far a rollout by steps is: a canary, a blue-green one, one
// with pauses or by zones.
type CanaryStatus struct {
	Set    string    `json:"set"`             // the version that the steps lead to
	Step   int       `json:"step"`            // steps done
	Weight int       `json:"weight"`          // connections out of a hundred that Set gets
	Since  time.Time `json:"since,omitzero"`  // when the present step was reached; zero: not yet
	Waits  bool      `json:"waits,omitempty"` // for a person
	// Checks are those of the present step and those beside the steps.
	Checks []CheckStatus `json:"checks,omitempty"`

	// Of an update by zones, whose steps are the zones.
	Zone  string   `json:"zone,omitempty"`  // whose turn it is; empty: what is in no zone
	Zones int      `json:"zones,omitempty"` // how many have or get a turn
	Later int      `json:"later,omitempty"` // pods that are lacking and are left to other turns; less than 0: too many
	Done  []string `json:"done,omitempty"`  // that have had theirs, in the order of their names

	// Replaced has the weights of earlier canaries by their sets, until other pods can take their connections.
	Replaced map[string]int `json:"replaced,omitempty" older:"omit"`
}

// Token names the pause that the canary is at, so that a promotion ends this
// pause and no other.
func (c *CanaryStatus) Token() string { return c.Set + "/" + strconv.Itoa(c.Step) }

// RolloutPhase is where a deployment is.
type RolloutPhase string

// The phases of a rollout.
const (
	RolloutStable      RolloutPhase = "stable"      // all pods are of the wanted version and ready
	RolloutProgressing RolloutPhase = "progressing" // on its way
	RolloutPaused      RolloutPhase = "paused"      // by hand, or by on_failure = "pause"
	RolloutFailed      RolloutPhase = "failed"      // Reason says why; the revision controller decides what follows
)

// DeploymentStatus is the progress of a rollout, kept here and nowhere else, so
// that a new leader goes on in the middle of a step.
type DeploymentStatus struct {
	Phase     RolloutPhase  `json:"phase,omitempty"`
	Observed  uint64        `json:"observed,omitempty"`  // Meta.Version that this speaks of
	Set       string        `json:"set,omitempty"`       // replica set of the wanted version
	Proven    string        `json:"proven,omitempty"`    // of the newest version that was stable
	Previous  string        `json:"previous,omitempty"`  // of the last stable version before Set
	Sized     int           `json:"sized,omitempty"`     // replicas that the sets were last sized for
	Best      int           `json:"best,omitempty"`      // most available pods of the wanted version seen in this rollout
	Step      int           `json:"step,omitempty"`      // steps taken in this rollout
	Since     time.Time     `json:"since,omitzero"`      // of the rollout
	Progress  time.Time     `json:"progress,omitzero"`   // when it last came nearer to its end
	Updated   int           `json:"updated,omitempty"`   // pods of the wanted version
	Ready     int           `json:"ready,omitempty"`     // ready pods of any version
	Available int           `json:"available,omitempty"` // pods of any version ready for min_ready_time
	Lowest    int           `json:"lowest,omitempty"`    // lowest Ready seen in this rollout
	LowestAt  time.Time     `json:"lowest_at,omitzero"`  // when that was
	HeldSince time.Time     `json:"held_since,omitzero"` // since when its next step would break the promise of its plan or, without HeldBy, lacks nodes or room
	HeldBy    string        `json:"held_by,omitempty"`   // the revision that made the promise
	Retries   int           `json:"retries,omitempty"`   // the spec's that this speaks of
	Retried   time.Time     `json:"retried,omitzero"`    // when Set was tried again, until it is stable
	Canary    *CanaryStatus `json:"canary,omitempty"`    // of a rollout by steps, until it has ended
	Reason    string        `json:"reason,omitempty"`    // a Reason… constant, or "progress_deadline"
	Message   string        `json:"message,omitempty"`
	LastLog   []string      `json:"last_log,omitempty"` // of the container that failed the rollout

	// Alone is how many pods there were when the deployment was last stable, if each had
	// the directories that it writes alone on its node; 0 if some shared them, or write none.
	Alone int `json:"alone,omitempty" older:"omit"`
	// Scale has the number of pods of an autoscaled workload.
	Scale *ScaleStatus `json:"scale,omitempty" older:"omit"`
	// LoginVersion stands for the content of the registry_secret in all versions of the workload. It is set once.
	LoginVersion string `json:"login_version,omitempty" older:"omit"`

	// Baseline is what the last change found. The first rollout of a workload has none.
	Baseline *Baseline `json:"baseline,omitempty" older:"omit"`
	// Completed is the version, as in Set, whose pods have all completed; see PodTemplate.MayComplete.
	Completed string `json:"completed,omitempty" older:"omit"`
	// FrontPageWorks means that the front page of the proven version last answered below 400; see HTTPProbe.FrontPage.
	FrontPageWorks bool `json:"front_page_works,omitempty" older:"omit"`
	// PreviousRejected means that a deployment has left its previous version by going back to an earlier one.
	PreviousRejected bool `json:"previous_rejected,omitempty" older:"omit"`
	// Wait is WaitImage while ready pods stay until the images of their successors have arrived.
	Wait Wait `json:"wait,omitempty" older:"omit"`
}

// Failed reports whether the rollout has failed, also if it waits for a decision because of
// on_failure = "pause".
func (st *RolloutStatus) Failed() bool {
	return st.Phase == RolloutFailed || st.Phase == RolloutPaused && st.Reason != "" && st.Reason != ReasonPromise && st.Reason != ReasonInconclusive
}

// health returns the health of the workload by its rollout, not by its pods.
func (st *RolloutStatus) health(version uint64, want int) Health {
	how := fmt.Sprintf("%s, %d/%d ready, %d up to date", st.Phase, st.Ready, want, st.Updated)
	h := Health{State: HealthWaits, How: with(how, st.Message)}
	switch {
	case st.Observed != version:
		return h
	case st.Phase == RolloutStable:
		h.State = HealthOK
	case st.Phase == RolloutFailed:
		h.State = HealthFailed
	case st.Phase == RolloutPaused && st.Reason != "":
		h.State = HealthPaused
	}
	h.Reason, h.Message, h.Log = st.Reason, st.Message, st.LastLog
	return h
}
