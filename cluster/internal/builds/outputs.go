package builds

import (
	"fmt"
	"regexp"
	"slices"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

var builtTag = regexp.MustCompile(regexp.QuoteMeta(object.BuiltImageHost) + `/[\w./-]+:src-[0-9a-f]+`)

// AddFromOutputs adds to a request the built images in the outputs that it reads, so that the client can copy them.
func AddFromOutputs(r caller.Reader, req *plan.Request) {
	for _, d := range req.Configured() {
		for _, read := range d.Uses {
			stack, ok := state.Find[*object.Stack](r.State, object.Ref{Kind: object.KindStack, Name: read.Stack})
			if !ok || !r.May.ReadsOutputs(stack) {
				continue
			}
			for _, image := range builtTag.FindAllString(fmt.Sprint(stack.Spec.Outputs[read.Name].Value), -1) {
				if _, declared := req.Options.Builds[image]; declared {
					continue
				}
				if record := recordOfStack(r.State, read.Stack, image); record != nil && r.May.Reads(record) {
					if req.Options.Builds == nil {
						req.Options.Builds = map[string]plan.Build{}
					}
					req.Options.Builds[image] = plan.Build{Digest: record.Spec.Digest, Config: record.Spec.Config}
				}
			}
		}
	}
}

// recordOfStack returns the image that a stack runs under a tag, or else the one in its namespace. Other namespaces do
// not count, because any team can upload any content under that tag.
func recordOfStack(v *state.Snapshot, stack, image string) *object.ImageRecord {
	for _, kind := range object.Workloads() {
		for w := range v.List(kind, state.OfStack(stack)) {
			if !w.Head().Owner.IsZero() {
				continue
			}
			if digest := object.PinsOf(v.WithTemplate(w))[image]; digest != "" {
				return v.ImageRecord(w.Ref().Namespace, "@"+digest)
			}
		}
	}
	revisions := slices.SortedFunc(state.All[*object.Revision](v, object.KindRevision, state.OfStack(stack)), func(a, b *object.Revision) int {
		return b.Spec.Number - a.Spec.Number
	})
	if last := planner.LastConfigured(revisions); last != nil {
		return plan.NewImportedImages(v.ImportedImages()).Find(last.Spec.Source.Namespace, image)
	}
	return nil
}
