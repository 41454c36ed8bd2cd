package imagepin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// privateImports returns the digests that were imported into namespaces. They define no tag elsewhere.
func privateImports(v *state.Snapshot) map[string]bool {
	out := map[string]bool{}
	for r := range v.ImportedImages() {
		if r.Spec.Namespace != "" {
			out[r.Spec.Digest] = true
		}
	}
	return out
}

// MissingImports warns about the imported images that the workloads of a plan cannot get.
func MissingImports(r caller.Reader, p *object.Plan) (out object.Diagnostics) {
	v := r.State
	lost := map[*object.ImageRecord]bool{}
	for record := range v.ImportedImages() {
		if !imports.HasCopy(v, record, leaving(p)...) {
			lost[record] = true
		}
	}
	private := privateImports(v)
	if len(lost)+len(private) == 0 {
		return nil
	}
	workloads := starters(v, p)
	if len(lost) > 0 {
		workloads = append(workloads, unchanged(v, p)...)
	}
	for _, s := range p.ImageRecords { // a registry has it, too
		delete(private, s.Digest)
	}
	warned := map[string]bool{}
	for _, w := range workloads {
		namespace := w.Ref().Namespace
		for _, image := range object.ImagesOf(w.Object) {
			tag, digest, _ := strings.Cut(image, "@")
			d := object.Diagnostic{Severity: object.SeverityWarning, Address: w.address}
			switch record := v.ImageRecord(namespace, image); {
			case warned[namespace+" "+image] || !r.May.ReadsPlanned(w.Ref()):
				continue
			case slices.ContainsFunc(p.Uploads, func(u object.ImageUpload) bool { return u.Image == tag }):
				continue
			case lost[record]:
				d.Summary = "No copy of an imported image is left"
				d.Detail = fmt.Sprintf("New pods of %s cannot start, because no remaining node has %s. Bring back a node that has it, or import it again: %s", w.address, image, imports.Command("import", record.Spec.Namespace)+" ARCHIVE")
			case record == nil && private[digest]:
				d.Summary = "Image belongs to another namespace"
				d.Detail = fmt.Sprintf("%s runs %s, which was not imported into its namespace. Its pods start only if a registry has the image. Otherwise import it first: %s ARCHIVE", w.address, image, imports.Command("import", namespace))
			default:
				continue
			}
			warned[namespace+" "+image], out = true, append(out, d)
		}
	}
	return out
}

// leaving returns the nodes whose loss a plan forecasts.
func leaving(p *object.Plan) (nodes []string) {
	if o := p.Operation; o != nil && o.Name == object.OperationNodeLoss {
		for _, ref := range o.On {
			nodes = append(nodes, ref.Name)
		}
	}
	return nodes
}

// unchanged returns the workloads that a plan does not write, but that belong to its stacks or get new pods.
func unchanged(v *state.Snapshot, p *object.Plan) (out []starter) {
	refs := map[object.Ref]bool{}
	for _, x := range p.Forecast.Placements {
		refs[x.Workload] = true
	}
	for _, stack := range slices.Concat(p.Stacks(), p.Unchanged) {
		for _, kind := range object.Workloads() {
			for o := range v.List(kind, state.OfStack(stack)) {
				if stack != "" && o.Head().Owner.IsZero() {
					refs[o.Ref()] = true
				}
			}
		}
	}
	for i := range p.Changes {
		delete(refs, p.Changes[i].Ref)
	}
	for _, ref := range slices.SortedFunc(maps.Keys(refs), object.Ref.Compare) {
		if o, ok := v.Get(ref); ok {
			out = append(out, starter{Object: v.WithTemplate(o), address: ref.Address()})
		}
	}
	return out
}
