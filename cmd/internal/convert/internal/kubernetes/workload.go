package kubernetes

import (
	"cmp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// workload is an object with pods.
type workload struct {
	*manifest
	object   *draft.Object
	spec     *input.Node // of a CronJob, that of its jobs
	template *input.Node
	labels   *input.Node
	replicas int // with autoscaling, the minimum

	mostReplicas int // with autoscaling, the maximum
	autoscaled   bool
	scaledBy     *manifest // its HorizontalPodAutoscaler, even if that cannot be translated
	budget       *manifest

	services []*service // those that are written after it
	images   []string
}

var workloadKinds = map[string]object.Kind{
	"Deployment": object.KindDeployment, "ReplicaSet": object.KindDeployment, "ReplicationController": object.KindDeployment,
	"StatefulSet": object.KindStatefulSet, "DaemonSet": object.KindDaemonSet, "Job": object.KindJob, "CronJob": object.KindJob, "Pod": object.KindPod,
}

func (c *converter) declareWorkload(m *manifest) {
	w := &workload{manifest: m, object: c.declare(workloadKinds[m.kind], m), spec: m.Get("spec")}
	if m.kind == "CronJob" {
		w.spec = w.spec.Get("jobTemplate", "spec")
	}
	if w.template = w.spec.Get("template"); m.kind == "Pod" {
		w.template = m.Node
	}
	w.labels = w.template.Get("metadata", "labels")
	w.replicas = w.spec.Get("replicas").IntOr(1)
	w.mostReplicas, c.byName[m.id] = w.replicas, w
	for _, l := range w.labels.Entries() {
		at := podLabel{m.namespace, l.Key, l.Peek()}
		c.byLabel[at] = append(c.byLabel[at], w)
	}
	c.workloads = append(c.workloads, w)
}

// isReplicated reports whether the workload has a chosen number of long-running pods.
func (w *workload) isReplicated() bool {
	return w.object.Kind == object.KindDeployment || w.object.Kind == object.KindStatefulSet
}

// containers returns the containers that run together, including sidecars, and the init containers.
func (w *workload) containers() (running, initial []*input.Node) {
	running = slices.Clone(w.template.Get("spec", "containers").Items())
	for _, n := range w.template.Get("spec", "initContainers").Items() {
		if n.Get("restartPolicy").Peek() == "Always" {
			running = append(running, n)
		} else {
			initial = append(initial, n)
		}
	}
	return running, initial
}

// defaultDeadline is Kubernetes' progress deadline in seconds, and that of Berth's stateful sets.
const defaultDeadline = 600

func (c *converter) workload(w *workload) error {
	o := w.object
	if len(w.template.Get("spec", "containers").Items()) == 0 {
		return w.Errorf("Missing containers", "%s has no containers. If it is a patch, render the whole configuration first, for example with kustomize build.", w.manifest)
	}
	w.spec.Ignore("selector", "templateGeneration")
	if w.isReplicated() && !w.autoscaled {
		o.SetInt("replicas", w.replicas, 1)
	}
	b := o.Block
	if o.Kind != object.KindPod {
		if o.Kind != object.KindJob {
			o.In("update")
		}
		b = o.Add("pod", "")
	}
	p := &pod{converter: c, w: w, Block: b, spec: w.template.Get("spec")}
	if err := p.translate(); err != nil {
		return err
	}
	switch o.Kind {
	case object.KindDeployment:
		c.deployment(w)
		c.pace(w, p.startTime, 120)
	case object.KindStatefulSet:
		c.statefulSet(w)
		c.pace(w, p.startTime, defaultDeadline)
	case object.KindDaemonSet:
		c.rollingUpdate(w, w.spec.Get("updateStrategy"))
		c.pace(w, p.startTime, 120)
	case object.KindJob:
		c.job(w)
	}
	c.Place(o)
	for _, s := range w.services {
		c.Place(s.Object)
	}
	return nil
}

// pace sets the times of an update. startTime is how many seconds the probes allow for a start.
func (c *converter) pace(w *workload, startTime, berthDeadline int) {
	ready := w.spec.Get("minReadySeconds").IntOr(0)
	deadline := w.spec.Get("progressDeadlineSeconds").IntOr(defaultDeadline)
	// Kubernetes only reports a missed deadline, while Berth reverts. So it must not end a start that the probes allow.
	if needed := startTime + ready; deadline <= needed {
		deadline = (needed/60 + 2) * 60
	}
	w.object.In("update").Set("min_ready_time", seconds(ready, 0)).Set("progress_deadline", seconds(deadline, berthDeadline))
	w.object.In("update").Set("tolerate_restarts", draft.True) // Kubernetes starts everything at once, and retries
	c.infoOnce(w.Get("kind"), reverts)
	if w.object.Kind == object.KindDeployment {
		w.object.SetInt("history", max(1, w.spec.Get("revisionHistoryLimit").IntOr(10)), 10)
	}
	w.spec.Ignore("revisionHistoryLimit")
}

func (c *converter) deployment(w *workload) {
	strategy := w.spec.Get("strategy")
	w.spec.Get("paused").False()
	if strategy.Get("type").OneOf("Recreate") {
		w.object.In("update").Set("strategy", draft.Text("recreate"))
		strategy.Ignore("rollingUpdate")
		return
	}
	// Kubernetes' default of 25% is rounded down, so it equals Berth's for fewer than four pods.
	if w.mostReplicas >= 4 {
		w.object.In("update").Set("unavailable", draft.Text("25%"))
	}
	if rolling := strategy.Get("rollingUpdate"); rolling.Get("maxSurge").OneOf("0", "0%") {
		w.object.In("update").Set("surge", draft.Int(0))
		if rolling.Get("maxUnavailable") == nil && w.replicas < 4 {
			w.object.In("update").Set("unavailable", draft.Int(1))
		}
	} else {
		rolling.Get("maxSurge").OneOf("25%")
		rolling.Get("maxUnavailable").OneOf("25%")
	}
	c.rollingUpdate(w, strategy)
}

func (c *converter) rollingUpdate(w *workload, strategy *input.Node) {
	update := w.object.In("update")
	c.updateType(w, strategy.Get("type"))
	for _, limit := range [][2]string{{"maxSurge", "surge"}, {"maxUnavailable", "unavailable"}} {
		if n := strategy.Get("rollingUpdate", limit[0]); n != nil && !n.IsRead() {
			update.Set(limit[1], intOrString(n))
		}
	}
}

func (c *converter) updateType(w *workload, n *input.Node) {
	if n.OneOf("OnDelete") {
		c.Differs(w.object.In("update"), n, "Berth has no OnDelete strategy: an apply replaces the pods one at a time.")
	}
	n.OneOf("RollingUpdate")
}

func (c *converter) statefulSet(w *workload) {
	s := w.spec
	if s.Get("podManagementPolicy").OneOf("Parallel") {
		w.object.Set("start", draft.Text("together"))
	}
	s.Get("podManagementPolicy").OneOf("OrderedReady", "")
	s.Get("ordinals", "start").OneOf("0")
	c.updateType(w, s.Get("updateStrategy", "type"))
	s.Get("updateStrategy", "rollingUpdate", "partition").OneOf("0")
	s.Get("updateStrategy", "rollingUpdate", "maxUnavailable").OneOf("1")
	for _, when := range s.Get("persistentVolumeClaimRetentionPolicy").Entries() {
		if !when.OneOf("Retain") {
			c.Lost(w.object.Block, when, "Berth keeps the volumes of removed members until a removed block destroys them.")
		}
	}
	s.Ignore("serviceName") // members resolve under every service that selects them
}

// defaultRetries stands for Kubernetes' six retries. A job of a release may wait for its database, and nine of Berth's
// retries take about as long.
var defaultRetries = map[string]int{"CronJob": 6, "Job": 9}

func (c *converter) job(w *workload) {
	o, s := w.object, w.spec
	if w.kind == "CronJob" {
		c.schedule(w)
	}
	completions, parallel := s.Get("completions"), s.Get("parallelism").IntOr(1)
	w.replicas = completions.IntOr(parallel)
	o.SetInt("replicas", w.replicas, 1).SetInt("parallel", min(parallel, w.replicas), w.replicas)
	o.SetInt("retries", s.Get("backoffLimitPerIndex").IntOr(s.Get("backoffLimit").IntOr(defaultRetries[w.kind])), 0)
	o.Set("no_retry", finalExitCodes(s.Get("podFailurePolicy")))
	c.infoOnce(w.Get("kind"), quickRetries)
	o.Set("deadline", seconds(s.Get("activeDeadlineSeconds").IntOr(0), 0))
	o.Set("timeout", seconds(w.template.Get("spec", "activeDeadlineSeconds").IntOr(0), 0))
	o.SetIf("manual", s.Get("suspend").True())
	if status := w.Get("status"); w.kind == "Job" && cmp.Or(status.Get("completionTime"), status.Get("succeeded"), status.Get("failed"), status.Get("conditions")) != nil {
		o.Set("manual", draft.True)
		c.Check(o.Block, status, "The job has run already, so it is manual. Otherwise the first apply would run it again.")
	}
	s.Ignore("ttlSecondsAfterFinished", "manualSelector", "podReplacementPolicy", "completionMode", "backoffLimit")
	if hooks := w.hooks(); len(hooks) > 0 && !slices.ContainsFunc(hooks, isReleaseHook) {
		o.Set("manual", draft.True)
		c.Differs(o.Block, w.Get("metadata", "annotations", "helm.sh/hook"), "Berth runs no jobs during a destroy or rollback. Run this one with berth job run %s.", o.Name)
	}
}

// finalExitCodes reads the first rules of a pod failure policy, as long as they fail the job for a list of exit codes.
func finalExitCodes(policy *input.Node) (codes draft.List) {
	for _, rule := range policy.Get("rules").Items() {
		if rule.Get("action").Peek() != "FailJob" || rule.Get("onExitCodes", "operator").Peek() != "In" {
			break
		}
		for _, code := range rule.Get("onExitCodes", "values").Items() {
			codes = append(codes, draft.Int(code.IntOr(1)))
		}
		rule.Ignore("action")
		rule.Get("onExitCodes").Ignore("operator") // a containerName stays unread, and is reported
	}
	return codes
}

func isReleaseHook(hook string) bool {
	return strings.HasSuffix(hook, "-install") || strings.HasSuffix(hook, "-upgrade")
}

func (c *converter) schedule(w *workload) {
	o, s := w.object, w.Get("spec")
	s.Get("jobTemplate").Ignore("metadata")
	if s.Get("suspend").True() {
		o.Set("manual", draft.True)
		c.Check(o.Block, s.Get("suspend"), "The CronJob is suspended, so the job runs only on demand. Its schedule was %q.", s.Get("schedule").Text())
		s.Ignore("timeZone", "concurrencyPolicy", "startingDeadlineSeconds", "successfulJobsHistoryLimit", "failedJobsHistoryLimit")
		return
	}
	o.Set("schedule", draft.Literal(strings.ReplaceAll(s.Get("schedule").Text(), "?", "*"))).Set("time_zone", draft.Literal(s.Get("timeZone").Text()))
	switch policy := s.Get("concurrencyPolicy"); {
	case policy.OneOf("Forbid"):
	case policy.OneOf("Replace"):
		o.Set("overlap", draft.Text("replace"))
	case policy == nil || policy.OneOf("Allow"):
		o.Set("overlap", draft.Text("queue"))
		c.Differs(o.Block, cmp.Or(policy, s), "Runs of a job never overlap in Berth: a run that is due waits for the active one.")
	}
	o.Set("missed", seconds(s.Get("startingDeadlineSeconds").IntOr(0), 0))
	if succeeded, failed := s.Get("successfulJobsHistoryLimit"), s.Get("failedJobsHistoryLimit"); succeeded != nil || failed != nil {
		o.SetInt("history", max(1, succeeded.IntOr(3)+failed.IntOr(1)), 10)
	}
}
