package plan

import (
	"cmp"
	"iter"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/distribution/reference"
)

// ImportedImages finds imported images by their tags and digests. The zero value has none.
type ImportedImages struct {
	records map[importKey]*object.ImageRecord
	builds  map[string]Build // see With
}

// importKey is a tag or a digest in a namespace, which is empty for the whole cluster.
type importKey struct{ namespace, name string }

// NewImportedImages returns the imported images among some records.
func NewImportedImages(records iter.Seq[*object.ImageRecord]) ImportedImages {
	x := ImportedImages{records: map[importKey]*object.ImageRecord{}}
	for r := range records {
		if r.Spec.Import == nil {
			continue
		}
		x.records[importKey{r.Spec.Namespace, r.Spec.Digest}] = r
		for _, tag := range r.Spec.Import.Tags {
			x.records[importKey{r.Spec.Namespace, tag}] = r
		}
	}
	return x
}

// Empty reports whether there are no imported images.
func (x ImportedImages) Empty() bool { return len(x.records)+len(x.builds) == 0 }

// Find returns the imported image that a reference means in a namespace, or nil. The namespace's own imports
// count before those for the whole cluster.
func (x ImportedImages) Find(namespace, image string) *object.ImageRecord {
	if x.Empty() {
		return nil
	}
	_, name, pinned := strings.Cut(image, "@")
	if !pinned {
		full, err := reference.ParseDockerRef(image)
		if err != nil {
			return nil
		}
		name = full.String()
	}
	return cmp.Or(x.records[importKey{namespace, name}], x.records[importKey{"", name}])
}

// Pins returns the digests of a workload's tags that were imported. With pull = "always", the registry defines a tag.
func (x ImportedImages) Pins(o object.Object) map[string]string {
	pins := map[string]string{}
	if x.Empty() || object.TemplateOf(o) == nil {
		return pins
	}
	scope, always := object.ImportScope(o), planOf(o).PulledAlways()
	for _, image := range object.TagsOf(o) {
		if digest := x.digestOf(scope, image); digest != "" && (!always[image] || x.builds[image].Push) {
			pins[image] = digest
		}
	}
	return pins
}

// planOf returns a plan that creates an object.
func planOf(o object.Object) *object.Plan {
	return &object.Plan{Changes: []object.PlannedChange{{Ref: o.Ref(), After: object.Any{Object: o}}}}
}

// Imported resolves the images that were imported, so that neither nodes nor registries are asked for them. It
// must be called after Promote and before Question.
func (x *Images) Imported(imports ImportedImages) {
	if imports.Empty() {
		return
	}
	open := map[string]lookup{}
	for _, a := range x.list {
		open[a.reference()] = a
	}
	seen, others := map[[2]string]bool{}, map[string]bool{} // others are the references that are not imported for some workload
	for i := range x.plan.Changes {
		o := x.plan.Changes[i].After.Object
		pins, newest := object.PinsOf(o), imports.Pins(o)
		for _, image := range object.TagsOf(o) {
			a, found := lookup{image: image}, newest[image]
			if required, ok := open[image+"@"+cmp.Or(x.promoted[image], pins[image])]; ok {
				if a, found = required, ""; imports.Find(o.Ref().Namespace, a.reference()) != nil || imports.builds[image].Digest == a.digest {
					found = a.digest
				}
			} else if _, ok := open[image]; !ok && (x.plan.Back() || pins[image] != found) {
				continue // it keeps its pin
			}
			if found == "" {
				others[a.reference()] = true
			} else if key := [2]string{object.ImportScope(o), a.reference()}; !seen[key] {
				seen[key] = true
				everywhere := imports.Find("", "@"+found) != nil
				pin := object.PinnedImage{Digest: found, From: object.PinnedByNodes, ImportedFor: key[0], Everywhere: everywhere}
				if imports.builds[image].Push {
					pin = object.PinnedImage{Digest: found, From: object.PinnedByRegistry}
				}
				x.imported = append(x.imported, a.result(pin))
			}
		}
	}
	x.list = slices.DeleteFunc(x.list, func(a lookup) bool { return !others[a.reference()] })
	slices.SortStableFunc(x.imported, func(a, b object.PinnedImage) int { return cmp.Compare(a.Image, b.Image) })
}
