package compose

import (
	"cmp"
	"os"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
	"github.com/berthdev/berth/cmd/internal/image/dockerfile"
)

// unresolved stands for a value that is not known. No image reference contains it.
const unresolved = "$"

// buildOrigin returns the base image and the VOLUME paths of a build section.
func (c *converter) buildOrigin(build *input.Node) imageOrigin {
	for _, key := range []string{"dockerfile_inline", "additional_contexts"} {
		if build.Get(key) != nil {
			return imageOrigin{unknown: "its build has " + key}
		}
	}
	context, file, target := build.Get("context"), build.Get("dockerfile"), build.Get("target")
	for _, n := range []*input.Node{build, context, file, target} {
		if n != nil && c.known(n) == nil {
			return imageOrigin{unknown: "its build depends on a variable without a value"}
		}
	}
	text := smallText(under(under(c.Dir, context.Peek()), cmp.Or(file.Peek(), "Dockerfile")))
	return stageOrigin(strings.TrimPrefix(text, "\ufeff"), target.Peek(), c.argumentValues(build.Get("args")))
}

// argumentValues returns the current values of build arguments.
func (c *converter) argumentValues(args *input.Node) map[string]string {
	values := map[string]string{}
	for _, e := range args.Entries() {
		switch {
		case e.Is(input.Null):
			if value, set := c.lookup(e.Key); set {
				values[e.Key] = value
			}
		case c.known(e) == nil:
			values[e.Key] = unresolved
		default:
			values[e.Key] = e.Peek()
		}
	}
	return values
}

// stageOrigin returns the origin of the target stage of a Dockerfile, or of the last one.
func stageOrigin(text, target string, args map[string]string) imageOrigin {
	var stage *imageOrigin
	named := map[string]*imageOrigin{}
	global := map[string]string{} // the arguments before the first FROM
	for _, in := range dockerfile.Instructions(text) {
		switch {
		case in.Name == "FROM":
			stage = inheritOrigin(expandArguments(in.Words[0], global), named)
			if len(in.Words) == 3 { // BASE AS NAME
				named[strings.ToLower(in.Words[2])] = stage
			}
		case stage != nil:
			stage.volumes = append(stage.volumes, declaredVolumes(in)...)
		case in.Name == "ARG":
			for _, word := range in.Words {
				name, fallback, hasDefault := strings.Cut(word, "=")
				if value, given := args[name]; given {
					global[name] = value
				} else if hasDefault {
					global[name] = expandArguments(fallback, global)
				}
			}
		}
	}
	if target != "" {
		stage = named[strings.ToLower(target)]
	}
	if stage == nil {
		return imageOrigin{unknown: "its Dockerfile cannot be read, or lacks the stage to build"}
	}
	return *stage
}

// inheritOrigin returns the origin with which a stage starts.
func inheritOrigin(base string, stages map[string]*imageOrigin) *imageOrigin {
	switch earlier := stages[strings.ToLower(base)]; {
	case earlier != nil:
		return &imageOrigin{reference: earlier.reference, volumes: slices.Clone(earlier.volumes), unknown: earlier.unknown}
	case base == "scratch":
		return &imageOrigin{}
	case base == "" || strings.Contains(base, unresolved):
		return &imageOrigin{unknown: "its base image depends on an unknown build argument"}
	}
	return &imageOrigin{reference: base}
}

var quotationMarks = strings.NewReplacer(`"`, "", "'", "")

// expandArguments replaces $NAME and ${NAME}. Other forms, and results that are too long for a reference, are unresolved.
func expandArguments(word string, args map[string]string) string {
	const maxReference = 512
	expanded := os.Expand(quotationMarks.Replace(word), func(name string) string {
		if value, set := args[name]; set {
			return value
		}
		return unresolved
	})
	if len(expanded) > maxReference {
		return unresolved
	}
	return expanded
}

// declaredVolumes returns the paths of a VOLUME or ONBUILD VOLUME instruction. Variables are not expanded, so a path
// that begins with one counts as outside all mounts.
func declaredVolumes(in dockerfile.Instruction) []string {
	name, words := in.Name, in.Words
	if name == "ONBUILD" {
		name, words = strings.ToUpper(words[0]), words[1:]
	}
	if name != "VOLUME" {
		return nil
	}
	return strings.Fields(jsonPunctuation.Replace(strings.Join(words, " ")))
}

// triggeredVolumes returns the paths that the ONBUILD instructions of a base image declare.
func triggeredVolumes(triggers []string) (paths []string) {
	for _, in := range dockerfile.Instructions(strings.Join(triggers, "\n")) {
		paths = append(paths, declaredVolumes(in)...)
	}
	return paths
}
