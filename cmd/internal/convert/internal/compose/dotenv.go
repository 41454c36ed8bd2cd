package compose

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/compose-spec/compose-go/v2/dotenv"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

var (
	assignment = regexp.MustCompile(`^\s*(?:export\s+)?([^\s=:#]+)`)
	errorLine  = regexp.MustCompile(`line (\d+)`)
)

// readEnvFile returns the variables of a file as a mapping in their order. In a raw file, quotation marks
// and dollar signs have no meaning.
func (p *project) readEnvFile(path string, raw bool) (*input.Node, error) {
	name := p.shown(path)
	text, err := input.OpenText(path, name)
	if err != nil {
		return nil, err
	}
	values, lines := map[string]string{}, map[string]int{}
	for i, line := range strings.Split(string(text), "\n") {
		if m := assignment.FindStringSubmatch(line); m != nil {
			lines[m[1]] = i + 1
			if _, value, ok := strings.Cut(line, "="); ok && raw {
				values[m[1]] = value
			}
		}
	}
	if !raw {
		if values, err = dotenv.UnmarshalBytesWithLookup(text, p.lookup); err != nil {
			e := &input.Error{Summary: "Invalid environment file", File: name, Detail: "Each line has the form NAME=VALUE. Check the quotation marks, and write $$ for a dollar sign."}
			if m := errorLine.FindStringSubmatch(err.Error()); m != nil { // the rest of the error may quote a secret
				e.Line, _ = strconv.Atoi(m[1])
			}
			return nil, e
		}
	}
	out := &input.Node{Kind: input.Mapping, File: name, Line: 1}
	for _, key := range slices.SortedFunc(maps.Keys(values), func(a, b string) int { return cmp.Or(lines[a]-lines[b], cmp.Compare(a, b)) }) {
		out.Add(key, input.Scalar, values[key]).Line = lines[key]
	}
	return out, nil
}
