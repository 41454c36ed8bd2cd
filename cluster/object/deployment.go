package object

import "time"

// DeploymentSpec is a versioned set of pods and the way from one version to the next.
type DeploymentSpec struct {
	Replicas int         `json:"replicas" hcl:"replicas" default:"1" effect:"scales" doc:"Number of pods to run."`
	Update   Update      `json:"update,omitzero" hcl:"update,block" doc:"Update strategy: how a new version is rolled out."`
	History  int         `json:"history" hcl:"history" default:"10" doc:"Number of old versions to keep for berth rollout undo."`
	Pod      PodTemplate `json:"pod" hcl:"pod,block,required" doc:"Template of the pods. A change replaces them in a rollout."`

	Autoscale *Autoscale        `json:"autoscale,omitempty" hcl:"autoscale,block" effect:"in_place" doc:"Autoscaling: chooses the number of pods by their load, in place of replicas."`
	Budget    *DisruptionBudget `json:"disruption_budget,omitempty" hcl:"disruption_budget,block" effect:"in_place" doc:"Limits how many pods drains, rebalancing, volume moves, backups and preemption may stop."`
	// KeepsReplicas says that the autoscale block was removed without setting replicas. The last number stays until it is set.
	KeepsReplicas bool `json:"keeps_replicas,omitempty" hcl:"-,derived" effect:"in_place"`
	// Hold overrides Replicas and Autoscale until it is released.
	Hold *ScaleHold `json:"hold,omitempty" hcl:"-" older:"omit"`

	// What people do by hand to a running rollout is not configuration; a plan
	// leaves it as it is.
	Paused    bool      `json:"paused,omitempty" hcl:"-"`
	Restarted time.Time `json:"restarted,omitzero" hcl:"-" effect:"rolls"`
	Promoted  string    `json:"promoted,omitempty" hcl:"-"` // the pause of a canary that a person has ended, see CanaryStatus.Token
	Aborted   string    `json:"aborted,omitempty" hcl:"-"`  // the version that a person gave up
	Released  string    `json:"released,omitempty" hcl:"-"` // the revision whose promise of ready pods a person gave up
	Retries   int       `json:"retries,omitempty" hcl:"-"`  // how often a person had a rollout tried again, see Retry
}

// Deployment is a versioned set of pods.
type Deployment struct {
	Meta   `json:"meta"`
	Spec   DeploymentSpec   `json:"spec"`
	Status DeploymentStatus `json:"status,omitzero"`
}

func (o *Deployment) SpecPtr() any   { return &o.Spec }
func (o *Deployment) StatusPtr() any { return &o.Status }
func (o *Deployment) Clone() Object  { c := *o; return &c }

func (o *Deployment) Owns() Kind                { return KindReplicaSet }
func (o *Deployment) Template() *PodTemplate    { return &o.Spec.Pod }
func (o *Deployment) SetTemplate(t PodTemplate) { o.Spec.Pod = t }
func (o *Deployment) Pods() (int, PodCounts) {
	return o.Replicas(), PodCounts{Observed: o.Status.Observed, Ready: o.Status.Ready}
}
func (o *Deployment) PerNode() bool  { return false }
func (o *Deployment) Health() Health { return o.Status.health(o.Version, o.Replicas()) }
func (o *Deployment) Rollout() (Rollout, bool) {
	s := &o.Spec
	return Rollout{
		Update: &s.Update, Status: &o.Status, Replicas: &s.Replicas, Paused: &s.Paused, Restarted: &s.Restarted,
		Promoted: &s.Promoted, Aborted: &s.Aborted, Released: &s.Released, Retries: &s.Retries,
		Autoscale: s.Autoscale, KeepsReplicas: &s.KeepsReplicas, Hold: &s.Hold,
	}, true
}

// Annotations that Berth keeps on the replica sets of a deployment, and on the pods of a
// daemon set.
const (
	AnnotationVersion    = "berth/version"    // digest of the template, of what it reads, of what its images are pinned to, and of Restarted
	AnnotationGeneration = "berth/generation" // raised each time that the set becomes the wanted one
	AnnotationAdded      = "berth/added"      // of a daemon set's pod that took no other's place: if it has no room, nothing is lost
)
