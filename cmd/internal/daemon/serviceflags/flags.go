// Package serviceflags reads the variable FLAGS, from which systemd starts a master or a node. The commands on a machine
// and the plans for it must agree on those flags, or a plan would never become empty.
package serviceflags

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// The flags that berth cluster create and join write.
var (
	ofMembers = []string{"--name", "--advertise", "--data", "--join", "--join-token"}
	ofMasters = []string{"--bootstrap", "--listen", "--raft", "--pods", "--node-bits", "--services", "--node-ports", "--network-mode", "--network-access"}
)

// Split returns the flags in the variable's text, each with its value after an equals sign.
func Split(text string) (flags []string) {
	for word := range strings.FieldsSeq(unquote(strings.TrimSpace(text))) {
		if last := len(flags) - 1; last >= 0 && !strings.HasPrefix(word, "-") {
			flags[last] += "=" + word
		} else {
			flags = append(flags, word)
		}
	}
	return flags
}

// unquote removes the quotes around a whole value of an environment file.
func unquote(text string) string {
	for _, quote := range []string{`"`, `'`} {
		if inner, ok := strings.CutPrefix(text, quote); ok {
			return strings.ReplaceAll(strings.TrimSuffix(inner, quote), `\`+quote, quote)
		}
	}
	return text
}

// IsOwn reports whether berth cluster create and join decide a flag of a service.
func IsOwn(role object.Role, flag string) bool {
	name, _, _ := strings.Cut(flag, "=")
	return slices.Contains(ofMembers, name) || role == object.RoleMaster && slices.Contains(ofMasters, name)
}

// Extra returns the flags that the user decides.
func Extra(role object.Role, flags []string) []string {
	return slices.DeleteFunc(slices.Clone(flags), func(flag string) bool { return IsOwn(role, flag) })
}
