package builds

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

// use is an image that is needed in an object.ImportScope.
type use struct{ image, scope string }

func (u use) compare(other use) int {
	return cmp.Or(cmp.Compare(u.image, other.image), cmp.Compare(u.scope, other.scope))
}

// AddUploads adds to a plan the builds of its request that are needed and missing. The plan's images must be pinned.
func AddUploads(r caller.Reader, p *object.Plan, req *plan.Request, now time.Time) error {
	if len(req.Options.Builds) == 0 || simulated(r.State) {
		return nil
	}
	s := newStore(r.State, now)
	for _, u := range usesOf(r, p, req) {
		build, record := req.Options.Builds[u.image], s.Find(u.scope, u.image)
		replaces := build.Replace && record != nil && record.Spec.Digest != build.Digest
		if s.available(record) && !replaces && !build.Push {
			warnOfPlatforms(r.State, p, build, record)
			continue
		}
		fromOutput := build.Address == "" && req.Options.Images[u.image] == ""
		if fromOutput && u.scope == hostScope { // its upload needed no host right
			return &object.Error{Code: object.CodeInvalid, Message: "a workload with access to its node cannot run " + u.image + ", which another stack has uploaded into a namespace",
				Hint: "Apply both stacks with --all, or declare the image in this stack."}
		}
		if err := addUpload(r.State, p, u, build, record != nil); err != nil {
			return err
		}
	}
	return nil
}

// addUpload adds an upload, and the record with which the forecast checks the image's platforms and volumes.
func addUpload(v *state.Snapshot, p *object.Plan, u use, build plan.Build, replace bool) error {
	upload := object.ImageUpload{Image: u.image, Address: build.Address, Digest: build.Digest, Push: build.Push, Replace: build.Replace}
	record := object.ImageRecordSpec{Digest: build.Digest, Config: build.Config}
	if u.scope != hostScope {
		record.Namespace = u.scope
	}
	if !build.Push {
		upload.Namespace, upload.Replace = record.Namespace, replace
		record.Import = &object.ImageImport{Tags: []string{u.image}}
	}
	if build.Digest == "" {
		upload.Platforms = lackedPlatforms(v, nil)
	}
	if !slices.ContainsFunc(p.Uploads, func(x object.ImageUpload) bool { return x.Push && x.Image == u.image }) {
		p.Uploads = append(p.Uploads, upload)
	}
	listed := slices.ContainsFunc(p.ImageRecords, func(x object.ImageRecordSpec) bool {
		return x.Namespace == record.Namespace && x.Digest == record.Digest
	})
	if build.Digest == "" || listed {
		return nil
	}
	p.ImageRecords = append(p.ImageRecords, record)
	return imports.CheckRecord(record)
}

// usesOf returns where the builds of a request are needed after its plan. An image that only an output
// names is kept in the namespace of its stack, from where other stacks copy it.
func usesOf(r caller.Reader, p *object.Plan, req *plan.Request) []use {
	uses, unused := map[use]bool{}, maps.Clone(req.Options.Builds)
	for _, w := range workloadsAfter(r, p, req) {
		for _, image := range object.TagsOf(w) {
			switch build, offered := req.Options.Builds[image]; {
			case build.Push: // the records of a registry's images always belong to a namespace
				uses[use{image, w.Ref().Namespace}] = true
			case offered:
				uses[use{image, object.ImportScope(w)}] = true
			}
			delete(unused, image)
		}
	}
	for _, d := range req.Configured() {
		namespace := cmp.Or(d.Source.Namespace, object.DefaultNamespace)
		if !coversStack(d) || !r.May.ReadsPlanned(object.Ref{Kind: object.KindNamespace, Name: namespace}) {
			continue
		}
		for _, output := range d.Outputs {
			text := fmt.Sprint(output.Value)
			for image := range unused {
				if strings.Contains(text, image) {
					uses[use{image, namespace}] = true
				}
			}
		}
	}
	return slices.SortedFunc(maps.Keys(uses), use.compare)
}

func coversStack(d *plan.Desired) bool { return !d.Destroy && len(d.Targets) == 0 }

// workloadsAfter returns the workloads that a plan writes, and the unchanged ones that its request covers.
func workloadsAfter(r caller.Reader, p *object.Plan, req *plan.Request) (out []object.Object) {
	changed := map[object.Ref]bool{}
	for i := range p.Changes {
		c := &p.Changes[i]
		changed[c.Ref], changed[c.From] = true, true
		if object.TemplateOf(c.After.Object) != nil {
			out = append(out, c.After.Object)
		}
	}
	for _, d := range req.Configured() {
		for i := range d.Objects {
			x := &d.Objects[i]
			ref := x.Object.Ref()
			if !ref.Kind.HasPods() || changed[ref] || !covers(d, x) {
				continue
			}
			if current, ok := r.State.Get(ref); ok && r.May.Reads(current) {
				out = append(out, r.State.WithTemplate(current))
			}
		}
	}
	return out
}

// covers reports whether a request is for the whole stack, or has a target that is or contains an object.
func covers(d *plan.Desired, x *plan.Object) bool {
	address := cmp.Or(x.Address, x.Object.Ref().Address())
	return coversStack(d) || slices.ContainsFunc(d.Targets, func(target string) bool {
		return address == target || strings.HasPrefix(address, target+".") || strings.HasPrefix(address, target+"[")
	})
}

// warnOfPlatforms suggests a rebuild if nodes of another platform have joined since an image was built.
func warnOfPlatforms(v *state.Snapshot, p *object.Plan, build plan.Build, record *object.ImageRecord) {
	lacked := lackedPlatforms(v, record)
	if len(lacked) == 0 || build.FixedPlatforms || build.Address == "" {
		return
	}
	p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Image lacks the platform of some nodes",
		Detail: fmt.Sprintf("%s in %s was built for %s, so its pods cannot run on nodes with %s. To build it for all nodes, apply with --rebuild.",
			build.Address, describe(record.Spec.Namespace), strings.Join(record.Spec.Config.Platforms, ", "), strings.Join(lacked, ", "))})
}
