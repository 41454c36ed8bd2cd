package buildcontext

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// Warnings describes the files that are probably in the source by mistake, or will not work in the image.
func (s *Source) Warnings(ctx context.Context) []string {
	var warnings, scripts []string
	if ignored := s.ignoredByGit(ctx); len(ignored) > 0 {
		warnings = append(warnings, "The build context includes files that git ignores, so the image may contain local secrets, and differ from that of another clone: "+
			listOf(ignored)+". Add them to .dockerignore unless the build needs them.")
	}
	for _, e := range s.entries {
		if e.crlfShebang {
			scripts = append(scripts, e.path)
		}
	}
	if len(scripts) > 0 {
		warnings = append(warnings, "Linux cannot start scripts whose #! line ends with CRLF: "+
			listOf(scripts)+". Save them with LF, and set eol=lf for them in .gitattributes.")
	}
	return warnings
}

// listOf quotes the first few names.
func listOf(names []string) string {
	const most = 10
	var quoted []string
	for _, name := range names[:min(len(names), most)] {
		quoted = append(quoted, strconv.Quote(name))
	}
	text := strings.Join(quoted, ", ")
	if len(names) > most {
		text += fmt.Sprintf(" and %d more", len(names)-most)
	}
	return text
}
