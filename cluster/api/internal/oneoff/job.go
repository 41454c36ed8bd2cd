package oneoff

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/controller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// longestPrefix is how much of the workload's name fits into that of the job.
	longestPrefix = 32
	// kept is how many ended jobs of a workload remain when another one starts.
	kept = 20
)

// Job returns the job that runs a program in a container of a workload. The workload must include its template.
func Job(v *state.Snapshot, workload object.Object, request object.OneOff) *object.Job {
	ref := workload.Ref()
	name := freeName(v, ref)
	d := &derivation{pod: *object.TemplateOf(workload), keepsEntrypoint: request.WithEntrypoint}
	d.dropExclusiveVolumes(v, ref.Namespace)
	d.chooseContainers(request.Container)
	request.Workload, request.LeftOut = ref, d.leftOut

	pod := d.pod
	pod.Labels = object.UnionLabels(map[string]string{object.LabelOneOff: name}, controller.PodLabels(workload))
	pod.Restart, pod.MayComplete = "never", false
	pod.Spread, pod.Avoid, pod.Preempt = nil, nil, false
	pod.Reads = nil        // the job controller pins the current versions
	pod.StopWhenCutOff = 0 // nothing replaces the pod
	if ref.Kind.PerNode() && len(pod.Tolerations) == 0 {
		pod.Tolerations = []object.Toleration{{}} // as the daemon set does by default
	}
	return &object.Job{
		Meta: object.Meta{Kind: object.KindJob, Namespace: ref.Namespace, Name: name},
		Spec: object.JobSpec{
			Manual: true, Replicas: 1, Pod: pod, Hand: []object.JobHand{{ID: request.Program}},
			OneOff: &request,
		},
	}
}

// Surplus returns the ended one-off jobs of a workload, except those that ended last.
func Surplus(v *state.Snapshot, workload object.Ref) []*object.Job {
	ended := slices.DeleteFunc(slices.Collect(v.OneOffJobs(workload)), func(j *object.Job) bool { return j.Status.Ended.IsZero() })
	slices.SortStableFunc(ended, func(a, b *object.Job) int { return b.Status.Ended.Compare(a.Status.Ended) })
	return ended[min(kept, len(ended)):]
}

// freeName numbers jobs by the index of the state, so that the name of a deleted one is not used again.
func freeName(v *state.Snapshot, workload object.Ref) string {
	prefix := strings.TrimRight(workload.Name[:min(len(workload.Name), longestPrefix)], "-")
	for n := v.Index(); ; n++ {
		name := fmt.Sprintf("%s-run-%d", prefix, n)
		if _, taken := v.Get(object.Ref{Kind: object.KindJob, Namespace: workload.Namespace, Name: name}); !taken {
			return name
		}
	}
}

// derivation is a copy of a workload's template from which parts are removed. Its slices are shared with the state.
type derivation struct {
	pod     object.PodTemplate
	dropped []string // the names of the volumes that were left out
	leftOut []string

	keepsEntrypoint bool
}

// dropExclusiveVolumes leaves out the volumes that only one pod at a time may use.
func (d *derivation) dropExclusiveVolumes(v *state.Snapshot, namespace string) {
	var volumes []object.Volume
	for _, x := range d.pod.Volumes {
		if why := d.whyExclusive(v, namespace, x); why != "" {
			d.dropped = append(d.dropped, x.Name)
			d.leftOut = append(d.leftOut, fmt.Sprintf("volume %s, %s", x.Name, why))
		} else {
			volumes = append(volumes, x)
		}
	}
	d.pod.Volumes = volumes
}

func (d *derivation) whyExclusive(v *state.Snapshot, namespace string, x object.Volume) string {
	const notShared = "which only one pod may write, because it lacks shared = true"
	switch {
	case x.Size != 0:
		return "of which each pod has its own"
	case x.HostPath != "" && slices.Contains(d.pod.WritesDirectories(), path.Clean(x.HostPath)):
		return notShared
	case x.Volume != "":
		only := d.pod
		only.Volumes = []object.Volume{x}
		if v.WritesExclusively(namespace, &only) {
			return notShared
		}
	}
	return ""
}

// chooseContainers keeps the container of the command, and the sidecars and init containers that it may need.
func (d *derivation) chooseContainers(name string) {
	var init, containers []object.Container
	for i, c := range slices.Concat(d.pod.Init, d.pod.Containers) {
		isInit := i < len(d.pod.Init)
		c = withoutPrimaryProbe(c)
		switch why := d.whyUnneeded(c, isInit); {
		case c.Name == name:
			containers = append(containers, d.forCommand(c))
		case why != "":
			d.leftOut = append(d.leftOut, fmt.Sprintf("container %s, %s", c.Name, why))
		case isInit:
			init = append(init, d.withoutHostPorts(c))
		default:
			containers = append(containers, d.withoutHostPorts(c))
		}
	}
	for i := range containers {
		if c := &containers[i]; c.StartBefore != "" {
			c.StartBefore = cmp.Or(firstKept(d.pod.Init[d.pod.InitAfter(c):], init), name)
		}
	}
	d.pod.Init, d.pod.Containers = init, containers
	d.pod.Subdomain = "" // it is no member of the workload
}

// firstKept returns the name of the first candidate that is among the kept containers, or "".
func firstKept(candidates, kept []object.Container) string {
	for _, c := range candidates {
		if slices.ContainsFunc(kept, func(k object.Container) bool { return k.Name == c.Name }) {
			return c.Name
		}
	}
	return ""
}

func (d *derivation) whyUnneeded(c object.Container, isInit bool) string {
	switch {
	case !isInit && !c.Sidecar:
		return "which is not a sidecar"
	case slices.ContainsFunc(c.Mounts, d.isDropped) || slices.Contains(d.dropped, c.ImageVolumes):
		return "which needs a volume that was left out"
	case isInit && !slices.ContainsFunc(c.Mounts, d.writesEmptyDir): // it may be a migration
		return "which prepares no empty_dir"
	case d.pod.HostNetwork && len(c.Ports) > 0:
		return "which listens on the node's network"
	}
	return ""
}

func (d *derivation) isDropped(m object.Mount) bool { return slices.Contains(d.dropped, m.Volume) }

func (d *derivation) writesEmptyDir(m object.Mount) bool {
	return !m.ReadOnly && slices.ContainsFunc(d.pod.Volumes, func(x object.Volume) bool { return x.Name == m.Volume && x.EmptyDir != nil })
}

// forCommand returns a container without the settings that belong to its usual program.
func (d *derivation) forCommand(c object.Container) object.Container {
	c.AwaitsCommand, c.Sidecar = true, false
	c.KeepsEntrypoint = d.keepsEntrypoint
	c.Command, c.Args, c.BeforeStop, c.SecretArguments = nil, nil, nil, nil
	c.Placeholders = slices.DeleteFunc(slices.Clone(c.Placeholders), func(text string) bool { return !strings.HasPrefix(text, "env[") })
	c.Readiness, c.Liveness, c.Startup = nil, nil, nil
	c.StopSignal, c.StopDelay, c.StartBefore = "TERM", 0, ""
	c.Mounts = slices.DeleteFunc(slices.Clone(c.Mounts), d.isDropped)
	if slices.Contains(d.dropped, c.ImageVolumes) {
		c.ImageVolumes = ""
	}
	return d.withoutHostPorts(c)
}

// withoutPrimaryProbe also applies to sidecars, because a one-off pod is no member of its set.
func withoutPrimaryProbe(c object.Container) object.Container {
	c.Primary = nil
	c.SecretArguments = slices.DeleteFunc(slices.Clone(c.SecretArguments), func(path string) bool { return strings.HasPrefix(path, "primary.") })
	return c
}

// withoutHostPorts keeps the names of ports, because probes and network policies refer to them.
func (d *derivation) withoutHostPorts(c object.Container) object.Container {
	if d.pod.HostNetwork {
		c.Ports = nil
	}
	c.Ports = slices.Clone(c.Ports)
	for i := range c.Ports {
		c.Ports[i].HostPort, c.Ports[i].HostAddress = 0, ""
	}
	return c
}
