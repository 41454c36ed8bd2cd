package host

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// splitFlags returns the flags of a command line, each with its value after an equals sign.
func splitFlags(text string) (flags []string) {
	for word := range strings.FieldsSeq(strings.Trim(text, `"'`)) {
		if last := len(flags) - 1; last >= 0 && !strings.HasPrefix(word, "-") {
			flags[last] += "=" + word
		} else {
			flags = append(flags, word)
		}
	}
	return flags
}

// extraFlags leaves out the flags that berth cluster create and join write.
func extraFlags(role object.Role, flags []string) []string {
	own := []string{"--name", "--advertise", "--data", "--join", "--join-token"}
	if role == object.RoleMaster {
		own = append(own, "--bootstrap", "--listen", "--raft", "--pods", "--node-bits", "--services", "--node-ports", "--network-mode", "--network-access")
	}
	return slices.DeleteFunc(slices.Clone(flags), func(flag string) bool {
		name, _, _ := strings.Cut(flag, "=")
		return slices.Contains(own, name)
	})
}
