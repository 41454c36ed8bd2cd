package phrase

import (
	"maps"
	"slices"
	"strings"
)

// Labels returns labels as a selector on the command line has them: app=shop,role=web.
func Labels(m map[string]string) string {
	var parts []string
	for _, k := range slices.Sorted(maps.Keys(m)) {
		parts = append(parts, k+"="+m[k])
	}
	return strings.Join(parts, ",")
}
