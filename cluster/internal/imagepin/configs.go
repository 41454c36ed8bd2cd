package imagepin

import (
	"cmp"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// starter is a workload that a plan writes or restarts, with the digests that it will run.
type starter struct {
	object.Object
	before  object.Object // nil if it is new
	address string
}

// starters returns the workloads that a plan writes or restarts.
func starters(v *state.Snapshot, p *object.Plan) (out []starter) {
	if o := p.Operation; o != nil {
		for _, ref := range o.On {
			if w, ok := state.Find[object.Workload](v, ref); ok && o.Name == object.OperationRestart {
				out = append(out, starter{object.Repinned(w, object.WithPins(w, p.Pins())), w, ref.Address()})
			}
		}
		return out
	}
	changes := p.Pinned(v.Get).Changes
	for i := range changes {
		if c := &changes[i]; object.TemplateOf(c.After.Object) != nil && !c.OnlyOwns() {
			out = append(out, starter{c.After.Object, c.Before.Object, c.Address})
		}
	}
	return out
}

// unrecorded yields the namespaces and references of the pinned images of a plan that have no record.
func unrecorded(v *state.Snapshot, p *object.Plan) iter.Seq2[string, string] {
	return func(yield func(string, string) bool) {
		for _, w := range starters(v, p) {
			namespace, never := w.Ref().Namespace, object.PullsNever(w.Object)
			for _, image := range object.ImagesOf(w.Object) {
				tag, _, pinned := strings.Cut(image, "@")
				if pinned && !never[tag] && !never[image] && v.ImageRecord(namespace, image) == nil && !yield(namespace, image) {
					return
				}
			}
		}
	}
}

// Unread returns the references whose configurations a plan needs from registries, including the unresolved ones.
func Unread(v *state.Snapshot, p *object.Plan, unresolved []string) []string {
	out := slices.Clone(unresolved)
	for _, image := range unrecorded(v, p) {
		out = append(out, image)
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// Records returns the records that the apply of a plan creates from the answers of registries.
func Records(v *state.Snapshot, p *object.Plan, answers map[string]plan.RegistryAnswer) (out []object.ImageRecordSpec, err error) {
	configs := map[string]object.ImageConfig{} // by digest
	for _, a := range answers {
		if a.Config != nil {
			configs[a.Digest] = *a.Config
		}
	}
	if len(configs) == 0 {
		return nil, nil
	}
	seen := map[object.Ref]bool{}
	for namespace, image := range unrecorded(v, p) {
		_, digest, _ := strings.Cut(image, "@")
		if config, ok := configs[digest]; ok && !seen[object.ImageRecordOf(namespace, digest)] {
			seen[object.ImageRecordOf(namespace, digest)] = true
			out = append(out, object.ImageRecordSpec{Namespace: namespace, Digest: digest, Config: config})
			err = cmp.Or(err, imports.CheckRecord(out[len(out)-1]))
		}
	}
	return out, err
}

// UnmountedVolumes warns about the VOLUME paths without a mount, in containers that get another image or other mounts,
// and about the paths that image_volumes stops mounting.
func UnmountedVolumes(v *state.Snapshot, p *object.Plan) (out object.Diagnostics) {
	if len(p.ImageRecords)+v.Count(object.KindImageRecord) == 0 {
		return nil
	}
	read := map[string][]string{}
	for _, s := range p.ImageRecords {
		read[s.Digest] = s.Config.Volumes
	}
	for _, w := range starters(v, p) {
		declared := func(image string) (paths []string, known bool) {
			if r := v.ImageRecord(w.Ref().Namespace, image); r != nil {
				return r.Spec.Config.Volumes, true
			}
			_, digest, _ := strings.Cut(image, "@")
			paths, known = read[digest]
			return paths, known
		}
		warn := func(summary, detail string) {
			out = append(out, object.Diagnostic{Severity: object.SeverityWarning, Address: w.address, Summary: summary, Detail: detail})
		}
		t := object.TemplateOf(w.Object)
		for _, c := range t.Containers {
			image, was := t.Pinned(c.Image), pinnedContainer(object.TemplateOf(w.before), c.Name)
			paths, known := declared(image)
			if !known || was.Image == image && was.ImageVolumes == c.ImageVolumes && slices.Equal(was.Mounts, c.Mounts) {
				continue
			}
			// A job that runs its own command, such as pg_dump in the image of PostgreSQL, only borrows the image's programs.
			borrowsPrograms := w.Ref().Kind == object.KindJob && len(c.Command) > 0
			paths = c.Unmounted(paths)
			if len(paths) > 0 && c.ImageVolumes == "" && !borrowsPrograms {
				warn("Image volume has no mount", fmt.Sprintf(
					"The image %s declares VOLUME %s, and container %q of %s mounts nothing there. Files in that path are deleted whenever the container restarts. Mount a persistent volume or set image_volumes to keep them, or mount an empty_dir volume if they are temporary.",
					c.Image, strings.Join(paths, ", "), c.Name, w.address))
			}
			if was.ImageVolumes == "" || c.ImageVolumes != was.ImageVolumes {
				continue
			}
			stored, _ := declared(was.Image)
			for _, dir := range was.Unmounted(stored) {
				// The planner's data rules cover a mount at exactly that path.
				if !slices.Contains(paths, dir) && !slices.ContainsFunc(c.Mounts, func(m object.Mount) bool { return path.Clean(m.Path) == dir }) {
					warn("Image volume is no longer mounted", fmt.Sprintf(
						"Container %q of %s will not see its files in %s, because the image %s does not declare that VOLUME or another mount covers it. To keep using them, mount the volume %q there with directory = %q.",
						c.Name, w.address, dir, c.Image, was.ImageVolumes, object.ImageVolumeDirectory(dir)))
				}
			}
		}
	}
	return out
}

// pinnedContainer returns a container of a template with its pinned image, or an empty one.
func pinnedContainer(t *object.PodTemplate, name string) object.Container {
	if t != nil {
		for _, c := range t.Containers {
			if c.Name == name {
				c.Image = t.Pinned(c.Image)
				return c
			}
		}
	}
	return object.Container{}
}
