package hcl

import (
	"slices"

	"github.com/hashicorp/hcl/v2"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
)

// warnOfJobs warns about a probably unintended order of jobs and workloads: a workload that starts
// concurrently with a job of the same image, or one that depends on a job which does not run in an
// apply.
func (r *run) warnOfJobs(all []*declaration) {
	type job struct {
		of  *declaration
		ref object.Ref
	}
	byImage, after := map[string][]job{}, map[object.Ref][]object.Ref{}
	for _, d := range all {
		for _, in := range d.instances {
			head := in.object.Head()
			after[head.Ref()] = head.After
			if x, ok := in.object.(*object.Job); ok && x.Spec.ByApply() {
				for _, c := range x.Spec.Pod.Containers {
					byImage[c.Image] = append(byImage[c.Image], job{d, head.Ref()})
				}
			}
		}
	}
	for _, d := range all {
		d.warnOfIdleJobs(r)
		d.warnOfCount(r)
		d.warnOfIgnoredReplicas(r)
		if d.info.Kind == object.KindJob || len(byImage) == 0 {
			continue
		}
		for _, in := range d.instances {
			t := object.TemplateOf(in.object)
			if t == nil {
				continue
			}
			for _, c := range t.Containers {
				for _, j := range byImage[c.Image] {
					if c.Image != "" && !follows(after, in.object.Ref(), j.ref) && !follows(after, j.ref, in.object.Ref()) {
						r.warn(d, "Workload does not wait for a job", "%s runs the image of %s and starts at the same time. To start it after the job, add depends_on = [%s].", d.address, j.of.address, j.of.local())
					}
				}
			}
		}
	}
}

// warnOfIdleJobs warns if the declaration depends on jobs that do not run in an apply.
func (d *declaration) warnOfIdleJobs(r *run) {
	for _, n := range d.after {
		if n.decl == nil || !slices.ContainsFunc(n.decl.instances, func(in *instance) bool {
			x, ok := in.object.(*object.Job)
			return ok && !x.Spec.ByApply()
		}) {
			continue
		}
		r.warn(d, "Nothing to wait for", "%s depends on %s, which does not run in an apply, so nothing waits for its end.", d.address, n.address)
	}
}

func (r *run) warn(d *declaration, summary, detail string, args ...any) {
	w := diag.At(d.src.Range(d.at), summary, detail, args...)
	w.Severity, w.Extra = hcl.DiagWarning, diag.About{Address: d.address}
	r.diags = append(r.diags, w)
}

// follows reports whether one object waits for another, directly or indirectly.
func follows(after map[object.Ref][]object.Ref, one, other object.Ref) bool {
	seen := map[object.Ref]bool{one: true}
	for next := []object.Ref{one}; len(next) > 0; {
		ref := next[0]
		next = next[1:]
		for _, a := range after[ref] {
			if a == other {
				return true
			}
			if !seen[a] {
				seen[a] = true
				next = append(next, a)
			}
		}
	}
	return false
}
