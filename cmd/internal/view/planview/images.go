package planview

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// images prints the digests that a plan pins, those that it restores, and the images that could not
// be resolved.
func (p *printer) images(plan *object.Plan) {
	var pinned, promoted, back []string
	not := map[string][]string{} // by reason
	for _, x := range plan.Images {
		switch {
		case x.From == object.PinnedByPlan: // unchanged; a warning reports a tag that has moved
			if plan.Operation != nil {
				not[x.Why] = append(not[x.Why], x.Image+", which stays "+phrase.ShortDigest(x.Digest))
			}
		case x.From == object.PinnedByRevision:
			back = append(back, x.Image+" @ "+phrase.ShortDigest(x.Digest))
		case x.Promoted:
			promoted = append(promoted, x.Image+" @ "+phrase.ShortDigest(x.Digest))
		case x.Digest != "":
			text := x.Image + " @ " + phrase.ShortDigest(x.Digest)
			if x.Was != "" {
				text += " (was " + phrase.ShortDigest(x.Was) + ")"
			}
			pinned = append(pinned, text)
		default:
			not[x.Why] = append(not[x.Why], x.Image)
		}
	}
	if len(pinned)+len(promoted)+len(not)+len(back) > 0 {
		p.Line()
	}
	if len(promoted) > 0 {
		p.Line("Images promoted: ", firstOf(promoted), ".")
	}
	if len(pinned) > 0 {
		p.Line("Images pinned: ", firstOf(pinned), ".")
	}
	if len(back) > 0 {
		p.Line("Images pinned as before: ", firstOf(back), ".")
	}
	for _, why := range slices.Sorted(maps.Keys(not)) {
		reason := ""
		if why != "" {
			reason = " (" + why + ")"
		}
		p.Line("Images not pinned: ", firstOf(not[why]), reason, ".")
	}
}

// isNotable reports whether a folded plan shows an image: it is promoted, its tag has moved, or it is not pinned.
func isNotable(x object.PinnedImage) bool { return x.Promoted || x.Was != "" || x.Digest == "" }

// isUnusual reports whether a folded plan shows an upload: it replaces an image, or leaves its namespace.
func isUnusual(u object.ImageUpload) bool { return u.Replace || u.Namespace == "" }

// uploads prints the images that an apply builds or delivers.
func (p *printer) uploads(plan *object.Plan) {
	if len(plan.Uploads) > 0 {
		p.Line()
	}
	for _, u := range plan.Uploads {
		action := "uploaded to namespace " + u.Namespace
		if u.Push {
			action = "pushed as " + u.Image
		} else if u.Namespace == "" {
			action = "uploaded for the whole cluster"
		}
		if u.Digest == "" {
			action = "built and " + action
		}
		if u.Digest == "" && u.Replace {
			action += ". Its pods are replaced if the digest changes"
		}
		p.Line(p.Paint(display.Bold, cmp.Or(u.Address, u.Image)), " will be ", action, ".")
	}
}

// Repinned prints the digests to which a restart has pinned its images.
func Repinned(w io.Writer, images []object.PinnedImage, o display.Options) error {
	p := newPrinter(w, o)
	p.images(&object.Plan{Operation: &object.Operation{Name: object.OperationRestart}, Images: images})
	return p.Err()
}

func firstOf(list []string) string {
	const most = 5
	if list = slices.Compact(list); len(list) > most { // an imported image is listed for each namespace
		return strings.Join(list[:most], ", ") + fmt.Sprintf(" and %d more", len(list)-most)
	}
	return strings.Join(list, ", ")
}
