package forecast

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// history has how long images took to become ready and pods to run to their end, according to the
// existing pods. A new version of an image is assumed to be as fast as the one before, until its
// own pods have been measured.
//
// It reads the pods of an image when it is first asked about that image. The zero value knows nothing.
type history struct {
	v        *state.Snapshot
	read     map[string]bool          // images without tag
	measured map[string]time.Duration // by image, and by image without tag
	inits    map[string]time.Duration // of init containers, from their start to that of the next, by name and image likewise
	used     map[string]time.Duration // durations that the forecast used
}

// longestStart is the longest start that counts. Nodes before format 6 do not report the first readiness, and a pod
// that became ready later than this has probably lost it in between.
const longestStart = 5 * time.Minute

func newHistory(v *state.Snapshot) history {
	return history{v: v, read: map[string]bool{}, measured: map[string]time.Duration{}, inits: map[string]time.Duration{}, used: map[string]time.Duration{}}
}

// lastRun returns how long a pod without an owner, or one of a job, ran until it succeeded; 0 if that is unknown.
func (h history) lastRun(of object.Ref) time.Duration {
	if h.v == nil {
		return 0
	}
	if p, ok := state.Find[*object.Pod](h.v, of); ok && p.Owner.IsZero() {
		return runTime(&p.Status)
	}
	for p := range h.v.PodsOf(of) {
		if took := runTime(&p.Status); took > 0 {
			return took
		}
	}
	return 0
}

// projectOf returns the prefix of the keys for an image of a pod. Unrelated stacks give their built images the same
// name, so each has its own durations.
func projectOf(p *object.Pod, image string) string {
	if !object.IsBuiltImage(image) {
		return ""
	}
	return p.Namespace + "/" + p.Stack + " "
}

// measure reads the durations from the pods that run any version of an image, and keeps the medians. In a
// pod of several containers each one with a readiness or startup probe counts.
func (h history) measure(image string) {
	name := state.ImageName(image)
	if h.v == nil || h.read[name] {
		return
	}
	h.read[name] = true
	took, inits := map[string][]time.Duration{}, map[string][]time.Duration{}
	for p := range h.v.PodsWithImage(image) {
		st := &p.Status
		d := cmp.Or(st.FirstReady, st.ReadySince).Sub(st.Started)
		plausible := !st.Started.IsZero() && d > 0 && d <= longestStart
		startedAgain := slices.ContainsFunc(st.Containers, func(c object.ContainerStatus) bool { return c.Restarts+c.Pauses > 0 })
		if !st.Ready || !plausible || startedAgain {
			continue
		}
		t := h.v.Template(p)
		if t == nil {
			continue
		}
		note := func(in map[string][]time.Duration, prefix, image string, d time.Duration) {
			if state.ImageName(image) != name {
				return
			}
			prefix = projectOf(p, image) + prefix
			in[prefix+image] = append(in[prefix+image], d)
			if name != image {
				in[prefix+name] = append(in[prefix+name], d)
			}
		}
		for i := range t.Containers {
			if c := &t.Containers[i]; c.Readiness != nil || c.Startup != nil {
				note(took, "", c.Image, d)
			}
		}
		next := st.Started
		for i := len(t.Init) - 1; i >= 0; i-- {
			x := slices.IndexFunc(st.Containers, func(c object.ContainerStatus) bool { return c.Name == t.Init[i].Name })
			if x < 0 || st.Containers[x].Started.IsZero() {
				break
			}
			began := st.Containers[x].Started
			if d := next.Sub(began); d > 0 && d <= longestStart {
				note(inits, t.Init[i].Name+" ", t.Init[i].Image, d)
			}
			next = began
		}
	}
	addMedians(h.measured, took)
	addMedians(h.inits, inits)
}

func addMedians(to map[string]time.Duration, of map[string][]time.Duration) {
	for key, list := range of {
		slices.Sort(list)
		to[key] = list[len(list)/2]
	}
}

// initTime returns how long an init container takes, until the next one starts; false if it is
// unknown.
func (h history) initTime(p *object.Pod, c *object.Container) (time.Duration, bool) {
	h.measure(c.Image)
	prefix := projectOf(p, c.Image) + c.Name + " "
	d, ok := h.inits[prefix+c.Image]
	if !ok {
		d, ok = h.inits[prefix+state.ImageName(c.Image)]
	}
	return d, ok
}

// readyTime returns how long an image takes to become ready; false if it is unknown.
func (h history) readyTime(p *object.Pod, image string) (time.Duration, bool) {
	h.measure(image)
	prefix := projectOf(p, image)
	d, ok := h.measured[prefix+image]
	if !ok {
		d, ok = h.measured[prefix+state.ImageName(image)]
	}
	if ok {
		h.used[image] = d
	}
	return d, ok
}

// usedTimes returns the durations that the forecast used for some images, ordered by image.
func (h history) usedTimes(images func() map[string]bool) []object.StartTime {
	if len(h.used) == 0 {
		return nil
	}
	var out []object.StartTime
	wanted := images()
	for _, image := range slices.Sorted(maps.Keys(h.used)) {
		if wanted[image] {
			out = append(out, object.StartTime{Image: image, Ready: object.Duration(h.used[image])})
		}
	}
	return out
}
