package draft

import (
	"cmp"
	"regexp"
	"strconv"
	"strings"
)

// Names hands out valid names that differ from each other. The zero value is ready for use.
type Names struct {
	taken map[string]int // how many names have been derived from each
}

// maxName leaves room for what Berth appends to the names of workloads.
const maxName = 48

var (
	notInName       = regexp.MustCompile(`[^a-z0-9]+`)
	notInIdentifier = regexp.MustCompile(`[^a-z0-9_]+`)
)

// Name returns the valid name that is nearest to a text.
func Name(text string) string {
	s := strings.Trim(notInName.ReplaceAllString(strings.ToLower(text), "-"), "-")
	return cmp.Or(strings.TrimRight(s[:min(len(s), maxName)], "-"), "unnamed")
}

// Take returns the name, with a number if it is taken already.
func (n *Names) Take(name string) string { return n.take(name, "-") }

func (n *Names) take(name, separator string) string {
	if n.taken == nil {
		n.taken = map[string]int{}
	}
	free := name
	for n.taken[free] > 0 {
		n.taken[name]++
		suffix := separator + strconv.Itoa(n.taken[name])
		free = strings.TrimRight(name[:min(len(name), maxName-len(suffix))], separator) + suffix
	}
	n.taken[free] = 1
	return free
}

// Has reports whether a name is taken.
func (n *Names) Has(name string) bool { return n.taken[name] > 0 }

// variableName returns the name of a variable that is nearest to a text.
func variableName(text string) string {
	s := startWithLetter(strings.Trim(notInIdentifier.ReplaceAllString(strings.ToLower(text), "_"), "_"))
	if s == "" || key(s) != s { // a keyword
		return "value"
	}
	return s
}

// startWithLetter returns a label that an expression can refer to.
func startWithLetter(s string) string {
	if s != "" && s[0] >= '0' && s[0] <= '9' {
		return "n" + s
	}
	return s
}
