package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// pullTimes are how long a node can take to get images ahead of their pods. The longest exceeds every progress deadline.
var pullTimes = []time.Duration{0, 0, 0, 300 * time.Millisecond, 3 * time.Second, 20 * time.Second, 150 * time.Second}

// registry has the reasons with which images are refused for now; only cases set it.
type registry map[string]string

func imagesIn(t *object.PodTemplate) (images []string) {
	for _, c := range slices.Concat(t.Init, t.Containers) {
		images = append(images, c.Image)
	}
	return images
}

// download begins to get the images of a template that the machine lacks, and returns when it has all of them.
func (m *machine) download(t *object.PodTemplate, ends time.Time) (last time.Time) {
	for _, image := range imagesIn(t) {
		if at, ok := m.images[image]; !ok || ends.Before(at) {
			m.images[image] = ends
		}
		if m.images[image].After(last) {
			last = m.images[image]
		}
	}
	return last
}

// lacks returns an image of a template that the machine does not have at a time, or "".
func (m *machine) lacks(t *object.PodTemplate, at time.Time) string {
	for _, image := range imagesIn(t) {
		if since, ok := m.images[image]; !ok || since.After(at) {
			return image
		}
	}
	return ""
}

// runPulls carries out the image pulls of a machine.
func (w *world) runPulls(m *machine, c *object.Changeset) {
	for x := range w.state().ImagePulls(m.ref()) {
		status := object.ImagePullStatus{Done: true, Since: w.now}
		if reason := w.registry[m.lacks(x.Spec.Pod.Template(), w.now)]; reason != "" {
			status = object.ImagePullStatus{Reason: reason, Message: "the registry refuses", Since: w.now}
		} else if end := m.download(x.Spec.Pod.Template(), w.now.Add(m.pullTime)); end.After(w.now) {
			status = object.ImagePullStatus{Message: "downloading"}
			m.wakeAt(end, w.now)
			w.counts["image pulled ahead"]++
		}
		if !x.Status.Done && (status.Done || status.Message != x.Status.Message) {
			c.SetStatus(x, &status)
		}
	}
}

// vacancy is a ready pod that was stopped before its successor was ready.
type vacancy struct {
	pod *object.Pod
	at  time.Time
}

// successorsHaveImages follows the pods that rollouts, drains and moves stop. The next pod of their workload must get a
// node that had its images at that moment, unless a person or a failure has changed the cluster in between.
func (w *world) successorsHaveImages(events []state.Event) error {
	v := w.state()
	for i := range events {
		e := &events[i]
		if e.Ref.Kind == object.KindNode || e.Ref.Kind == object.KindRevision && e.Op == object.OpCreate {
			clear(w.vacancies)
		} else if e.Ref.Kind.Rolls() && e.Part != object.PartStatus {
			delete(w.vacancies, e.Ref)
		}
		was, _ := e.Before.(*object.Pod)
		is, _ := e.After.(*object.Pod)
		if was == nil || is == nil || is.IsRun() {
			continue
		}
		workload := v.WorkloadOf(is)
		if serves(was) == 1 && is.Spec.Stop && isReplacement(v, is) {
			w.vacancies[workload] = append(w.vacancies[workload], vacancy{is, w.now})
		} else if serves(is) > serves(was) && !lacksPods(v, workload) { // the others were surplus, and get no successors
			delete(w.vacancies, workload)
		}
		at := slices.IndexFunc(w.vacancies[workload], func(x vacancy) bool {
			return is.Created > x.pod.Version && (is.Owner.Kind == object.KindReplicaSet || x.pod.Name == is.Name || is.Home() == x.pod.Spec.Node)
		})
		if was.Spec.Node != "" || is.Spec.Node == "" || at < 0 {
			continue
		}
		left, m := w.vacancies[workload][at], w.nodes[slices.Index(nodeNames, is.Spec.Node)]
		w.vacancies[workload] = slices.Delete(w.vacancies[workload], at, at+1)
		w.counts["successor followed"]++
		if image := m.lacks(v.Template(is), left.at); image != "" && !m.released && is.Spec.Elsewhere == "" {
			return fmt.Errorf("%s was stopped at %s (%s), when %s lacked %s for %s", left.pod.Name, left.at.Sub(epoch), left.pod.Spec.StopWhy, m.name, image, is.Name)
		}
	}
	return nil
}

// isReplacement reports whether a rollout, drain or move has stopped a pod, and its workload now lacks one.
func isReplacement(v *state.Snapshot, p *object.Pod) bool {
	x, ok := state.Find[object.Workload](v, v.WorkloadOf(p))
	if !ok || !strings.HasPrefix(p.ChangedBy, "controller/") || p.ChangedBy == "controller/node" || strings.HasPrefix(p.Spec.StopWhy, "a task of") {
		return false
	}
	if set, ok := v.Get(p.Owner); ok && p.Spec.StopWhy == "scaled down" && set.Head().Version <= x.Head().Version {
		return false // its replica set was scaled down before a person changed the workload again
	}
	return lacksPods(v, x.Ref())
}

// lacksPods reports whether a workload has fewer ready pods than it wants.
func lacksPods(v *state.Snapshot, workload object.Ref) bool {
	x, ok := state.Find[object.Workload](v, workload)
	if !ok {
		return false
	}
	want, _ := x.Pods()
	for other := range v.PodsFor(x.Ref()) {
		want -= serves(other)
	}
	return want > 0
}
