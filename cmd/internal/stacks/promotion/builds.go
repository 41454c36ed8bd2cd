package promotion

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Build is an image block as a release was built from it. Environments have other stack names, so blocks are
// matched by their contexts and attributes.
type Build struct {
	Address    string            `json:"address"`
	Context    string            `json:"context"` // relative to the directory of --all
	Attributes map[string]string `json:"attributes"`
	Ref        string            `json:"ref"`
}

// RefOf returns the image that the release has for a block, whose own Ref is ignored.
func (r Release) RefOf(block Build) (string, error) {
	var candidates []Build
	for _, b := range r.Builds {
		switch {
		case b.Context != block.Context:
		case b.Address == block.Address:
			candidates = slices.Insert(candidates, 0, b)
		default:
			candidates = append(candidates, b)
		}
	}
	if len(candidates) == 0 {
		return "", fmt.Errorf("the release has no build of %s, and a promotion never builds. Run the image in the environment that you promote from", block.Address)
	}
	for _, b := range candidates {
		if maps.Equal(b.Attributes, block.Attributes) {
			return b.Ref, nil
		}
	}
	return "", fmt.Errorf("%s differs from the build of the release: %s. A promotion never builds, so use the same values in both environments",
		block.Address, differences(block.Attributes, candidates[0].Attributes))
}

func differences(here, released map[string]string) string {
	value := func(attributes map[string]string, name string) string {
		if text, ok := attributes[name]; ok {
			return fmt.Sprintf("%.80q", text)
		}
		return "unset"
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(here)), maps.Keys(released))
	slices.Sort(names)
	var out []string
	for _, name := range slices.Compact(names) {
		if is, was := value(here, name), value(released, name); is != was || here[name] != released[name] {
			out = append(out, fmt.Sprintf("%s is %s instead of %s", name, is, was))
		}
	}
	return strings.Join(out, ", ")
}

// Digests returns the digests to plan with. A build that no workload has run gets an empty one, so that it is not built.
func (r Release) Digests() map[string]string {
	out := map[string]string{}
	for _, b := range r.Builds {
		out[b.Ref] = ""
	}
	maps.Copy(out, r.Images)
	return out
}
