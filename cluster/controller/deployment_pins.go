package controller

import (
	"maps"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/controller/internal/health"
	"github.com/berthdev/berth/cluster/object"
)

// adoptUnpinnedSet reuses a replica set that differs from the wanted version only in that its
// images were not pinned, since no registry answered when it was created. Its pods must show that
// they run the pinned contents, so going back to it starts no pods. Pods that it creates from now
// on are pinned. True means that this reconciliation is over; the event of the set starts the next
// one.
func (r *deploymentReconciler) adoptUnpinnedSet() bool {
	pins := r.d.Spec.Pod.Images
	if r.wanted != nil || len(pins) == 0 || r.d.Spec.Paused {
		return false
	}
	for _, x := range r.versions {
		if !r.runsPinnedImages(x, pins) {
			continue
		}
		rs := x.set.Clone().(*object.ReplicaSet)
		rs.Spec.Pod.Images = pins
		rs.Annotations = map[string]string{object.AnnotationVersion: r.versionWithPins(x, pins), object.AnnotationGeneration: strconv.Itoa(x.gen)}
		r.SetReason("%s runs what is pinned", rs.Name)
		r.Changes.Update(x.set, rs)
		return true
	}
	return false
}

// runsPinnedImages reports whether a version differs from the wanted one only by unpinned images,
// and all its pods run the pinned contents.
func (r *deploymentReconciler) runsPinnedImages(x *version, pins map[string]string) bool {
	had := x.set.Spec.Pod.Images
	for image, digest := range had {
		if pins[image] != digest {
			return false
		}
	}
	if maps.Equal(had, pins) || x.set.Annotations[object.AnnotationVersion] != r.versionWithPins(x, had) {
		return false
	}
	some := false
	for p := range r.State.PodsOf(x.set.Ref()) {
		if !health.Live(p) {
			continue
		}
		t := r.State.Template(p)
		if t == nil {
			return false
		}
		for _, list := range [][]object.Container{t.Init, t.Containers} {
			for i := range list {
				if digest := pins[list[i].Image]; digest != "" && !runsImage(p, list[i].Name, digest) {
					return false
				}
			}
		}
		some = true
	}
	return some
}

// runsImage reports whether a container's status shows that it runs an image with this digest.
func runsImage(p *object.Pod, container, digest string) bool {
	for i := range p.Status.Containers {
		if st := &p.Status.Containers[i]; st.Name == container {
			return strings.HasSuffix(st.Image, "@"+digest)
		}
	}
	return false
}

// versionWithPins returns the version digest of the deployment's template with these pins and the contents of x. It
// returns "" if those are out of date.
func (r *deploymentReconciler) versionWithPins(x *version, pins map[string]string) string {
	reads, _, ok := r.reads.Keep(r.State, r.d.Namespace, &x.set.Spec.Pod)
	if !ok {
		return ""
	}
	t := r.d.Spec.Pod
	t.Reads, t.Images = reads, pins
	return versionDigest(t, r.d.Spec.Restarted)
}
