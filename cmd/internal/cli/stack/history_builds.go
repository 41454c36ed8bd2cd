package stack

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// noteMissingBuilds names the revisions whose built images the cluster no longer has.
func (p stackHistory) noteMissingBuilds(s *cli.Session) {
	if len(p.lackingBuilds(nil)) == 0 { // the stack builds nothing
		return
	}
	records, _ := client.List[*object.ImageRecord](s.Ctx, p.client, object.KindImageRecord, client.ListOptions{})
	stored := map[string]bool{}
	for _, r := range records {
		if r.Spec.Import != nil {
			stored[r.Spec.Digest] = true
		}
	}
	if len(stored) == 0 { // the user may not read them, or the nodes are simulated
		return
	}
	if numbers := p.lackingBuilds(stored); len(numbers) > 0 {
		fmt.Fprintf(s.Stderr, "\nThe built images of these revisions were deleted: %s.\nTo return to one, check out its commit and apply it.\n", strings.Join(numbers, ", "))
	}
}

// lackingBuilds returns the numbers of the revisions after which the stack ran a build that is not among some digests.
func (p stackHistory) lackingBuilds(stored map[string]bool) (numbers []string) {
	isMissing := func(image string) bool {
		_, digest, pinned := strings.Cut(image, "@")
		return pinned && object.IsBuiltImage(image) && !stored[digest]
	}
	lacking := map[object.Ref]bool{}
	replace := func(ref object.Ref, o object.Object) {
		delete(lacking, ref)
		if slices.ContainsFunc(object.ImagesOf(o), isMissing) {
			lacking[o.Ref()] = true
		}
	}
	for _, r := range p.revisions {
		for i := range r.Spec.Changes {
			replace(r.Spec.Changes[i].Ref, r.Spec.Changes[i].After.Object)
		}
		if len(lacking) > 0 {
			numbers = append(numbers, strconv.Itoa(r.Spec.Number))
		}
		for i := range r.Spec.Changes {
			replace(r.Spec.Changes[i].Ref, r.Spec.Changes[i].Before.Object)
		}
	}
	return numbers
}
