package plan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// MaxDigests is the largest number of digests that a request can prescribe.
const MaxDigests = 10_000

// CheckDigests returns the first mistake in a value of Options.Images. An empty digest promotes only the tag.
func CheckDigests(digests map[string]string) error {
	if len(digests) > MaxDigests {
		return fmt.Errorf("it has %d images, and the limit is %d", len(digests), MaxDigests)
	}
	for _, image := range slices.Sorted(maps.Keys(digests)) {
		if image == "" || strings.ContainsFunc(image, func(r rune) bool { return r == '@' || r <= ' ' || r > '~' }) {
			return fmt.Errorf("%.200q is not an image reference such as shop/web:12", image)
		}
		if digests[image] != "" && !object.IsDigest(digests[image]) {
			return fmt.Errorf("the digest of %.200s is %.80q instead of sha256: and 64 hexadecimal digits", image, digests[image])
		}
	}
	return nil
}

// Promote gives the images of a plan the digests of Options.Images. The cluster and the registries are
// then only asked whether they have those digests. It must be called before Question.
//
// It reports the images that the plan starts and that have no such digest. If another tag of the same
// repository has one, that is an error: an untested release would take the place of the tested one.
// Other images get a warning, because environments need not run the same programs. So does a tag
// that its workloads already have.
func (x *Images) Promote(p *object.Plan, digests map[string]string) object.Diagnostics {
	if len(digests) == 0 {
		return nil
	}
	x.promoted = digests
	var lacking []string
	promoted := map[string]bool{}
	x.list = slices.DeleteFunc(x.list, func(a lookup) bool {
		if digests[a.image] == "" {
			lacking = append(lacking, a.image)
			return false
		}
		promoted[a.image] = true
		return true
	})
	for i := range p.Changes { // the planner has pinned the workloads whose tags stay
		for image, digest := range object.PinsOf(p.Changes[i].After.Object) {
			if digests[image] == digest {
				promoted[image] = true
			}
		}
	}
	for _, image := range slices.Sorted(maps.Keys(promoted)) {
		x.list = append(x.list, lookup{image: image, digest: digests[image], promoted: true})
	}
	return unpromoted(p, lacking, digests)
}

// unpromoted returns a diagnostic for each of some images, at the first object of the plan that runs it.
func unpromoted(p *object.Plan, images []string, digests map[string]string) object.Diagnostics {
	tags := map[string][]string{} // by repository
	for _, image := range slices.Sorted(maps.Keys(digests)) {
		tags[repository(image)] = append(tags[repository(image)], image)
	}
	var out object.Diagnostics
	for _, image := range images {
		runs := func(c object.PlannedChange) bool { return object.Runs(c.After.Object, image) }
		starts := slices.IndexFunc(p.Changes, func(c object.PlannedChange) bool { return runs(c) && !object.Runs(c.Before.Object, image) })
		i := max(starts, slices.IndexFunc(p.Changes, runs))
		d := object.Diagnostic{Severity: object.SeverityWarning, Summary: "Image was not promoted", Address: p.Changes[i].Address}
		who := d.Address
		if p.Several() {
			who += " of the stack " + p.Changes[i].Stack()
		}
		switch others := tags[repository(image)]; {
		case slices.Contains(others, image):
			d.Detail = fmt.Sprintf("%s runs %s, which was promoted without a digest. Its tag is resolved as usual.", who, image)
		case starts < 0:
			d.Detail = fmt.Sprintf("%s keeps %s, which is not among the promoted images. Its tag is resolved as usual.", who, image)
		case len(others) == 0:
			d.Detail = fmt.Sprintf("%s starts %s, but no tag of that repository was promoted. Its tag is resolved as usual.", who, image)
		default:
			d.Severity = object.SeverityError
			d.Detail = fmt.Sprintf("%s starts %s, but the promoted images have %s instead. Run this tag in the environment that you promote from, and promote again. To use it untested, write its digest in the configuration, as IMAGE@sha256:….",
				who, image, strings.Join(others[:min(len(others), 3)], ", "))
		}
		out = append(out, d)
	}
	return out
}

// repository returns an image reference without its tag.
func repository(image string) string {
	if repository, tag, ok := strings.CutLast(image, ":"); ok && !strings.Contains(tag, "/") {
		return repository
	}
	return image
}
