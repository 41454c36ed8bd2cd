package dashboard

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

// stackRow is a workload, an ingress or a volume of a stack.
type stackRow struct {
	Ref    string    `json:"ref"`
	Title  string    `json:"title"`
	Health string    `json:"health"`
	State  string    `json:"state"` // the health as a word
	Text   string    `json:"text"`
	Images []string  `json:"images,omitempty"`
	URLs   []address `json:"urls,omitempty"`

	ref object.Ref
}

// stackRows returns the rows of all stacks, by stack.
func (x *cardSet) stackRows() map[string][]stackRow {
	failing := map[string]bool{}
	for _, c := range x.cards {
		if t, ok := c.(problem.Problem); ok && t.Health == healthFailing {
			failing[t.About.String()] = true
		}
	}
	out, urls := map[string][]stackRow{}, x.addresses()
	for _, o := range x.Objects {
		row, stack := x.stackRow(o)
		if stack == "" {
			continue
		}
		row.ref = o.Ref()
		row.Ref, row.Title, row.URLs = row.ref.String(), survey.Called(row.ref), urls[row.ref]
		if failing[row.Ref] {
			row.Health = healthFailing
		}
		row.State, row.Text = healthWords[row.Health], display.OneLine(row.Text)
		out[stack] = append(out[stack], row)
	}
	return out
}

// stackRow returns the state of an object and its stack, which is empty if the object has no row.
func (x *cardSet) stackRow(o object.Object) (row stackRow, stack string) {
	switch o := o.(type) {
	case *object.Ingress:
		row.Health, row.Text = x.ingressHealth(o)
		return row, o.Stack
	case *object.PersistentVolume:
		if o.Spec.Leftover || !o.Spec.Destroyed.IsZero() {
			break
		}
		row.Health, row.Text = healthIdle, strings.TrimSuffix(o.Spec.Size.Human()+" on "+o.Spec.Node, " on ")
		if state := view.Cell(object.KindVolume, "STATE", o, x.Now); state != "" {
			row.Text += ", " + state
		}
		return row, cmp.Or(o.Stack, o.Spec.Stack)
	case object.Workload:
		if o.Head().Owner.IsZero() {
			row.Health, row.Text = x.workloadHealth(o)
			row.Images = x.imagesOf(o)
			return row, o.Head().Stack
		}
	}
	return row, ""
}

// workloadHealth calls a workload healthy only if it has pods, all are ready, and its services lead to ready pods.
// Workload.Health alone describes the rollout, which stays stable when pods fail later.
func (x *cardSet) workloadHealth(w object.Workload) (health, text string) {
	h, changing := w.Health(), x.isChanging(w)
	want, have := w.Pods()
	text = fmt.Sprintf("%d/%d ready", have.Ready, want)
	if r, ok := w.Rollout(); ok && r.Status.Phase != object.RolloutStable {
		text = progress.CountsText(w)
	}
	job, _ := w.(*object.Job)
	pod, _ := w.(*object.Pod)
	switch dark := x.Unserved()[w.Ref()]; {
	case job != nil && job.Status.Phase == object.JobFailed:
		if _, counts := monitor.FailedRun(job); counts || h.State == object.HealthFailed { // not the run of a reverted release
			return healthFailing, h.How
		}
		return healthIdle, h.How
	case job != nil, pod != nil && pod.Status.Phase == object.PodSucceeded:
		return healthIdle, h.How
	case h.State == object.HealthFailed, h.State == object.HealthPaused && h.Reason != object.ReasonInconclusive:
		return healthFailing, text
	case want == 0:
		return healthIdle, "no pods are desired"
	case h.State == object.HealthWaits, changing && (have.Ready < want || len(dark) > 0):
		return healthStarting, text
	case have.Ready == 0:
		return healthFailing, text
	case len(dark) > 0:
		return healthFailing, text + ", but its service has no ready pod"
	case have.Ready < want:
		return healthPending, text
	}
	return healthReady, text
}

// isChanging reports whether a revision of an object's stack is running.
func (x *cardSet) isChanging(o object.Object) bool {
	r := x.Newest[o.Head().Stack]
	return r != nil && r.Status.Phase == object.RevisionRunning
}

// ImagesOf returns the images of a workload's containers, or nothing if it lacks its template.
func ImagesOf(w object.Workload) (images []string) {
	if t := w.Template(); t != nil {
		for i := range t.Containers {
			images = append(images, t.Containers[i].Image)
		}
	}
	return images
}

// imagesOf returns the images that a workload declares or, if they are unknown, those that its pods report.
func (x *cardSet) imagesOf(w object.Workload) []string {
	images := append(ImagesOf(w), x.Images[w.Ref()]...)
	if len(images) == 0 {
		for _, p := range x.Pods[w.Ref()] {
			for i := range p.Status.Containers {
				images = append(images, p.Status.Containers[i].Image)
			}
		}
	}
	for i, image := range images {
		if name, digest, ok := strings.Cut(image, "@"); ok {
			image = name + "@" + phrase.ShortDigest(digest)
		}
		images[i] = display.OneLine(image)
	}
	slices.Sort(images)
	return slices.Compact(images)
}
