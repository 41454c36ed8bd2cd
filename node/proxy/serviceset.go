package proxy

import (
	"bytes"
	"slices"
	"strings"
)

// ruleSet has the rules of chains in order, by table and chain, exactly as iptables-save prints
// them after "-A CHAIN ".
type ruleSet map[string]map[string][]string

// tables are the tables of services in the order of writing: an address is forwarded before the
// filter stops rejecting it.
var tables = []string{"nat", "filter"}

// scripted are all tables that Berth writes with scripts, in order.
var scripted = append(tables[:len(tables):len(tables)], tablePolicies, "raw")

func newRuleSet() ruleSet {
	s := ruleSet{}
	for _, t := range tables {
		s[t] = map[string][]string{}
	}
	return s
}

// script returns the input for iptables-restore --noflush that changes the rules to want, and the
// chains that it writes. Each table is one transaction: a packet passes either the old or the new
// rules. Correct chains are not mentioned.
//
// The order is the fastest one for iptables-nft. It keeps a sorted list of the chains that it has
// read and searches it from the beginning for the chain of every rule. So chains are written in
// reverse order, each with its rules; those that jump to others come after these.
func (have ruleSet) script(want ruleSet) (text []byte, written []string) {
	var b bytes.Buffer
	for _, table := range scripted {
		var changed, gone []string
		stay := 0
		for name, rules := range want[table] {
			old, ok := have[table][name]
			if !ok || !sameRules(old, rules) {
				changed = append(changed, name)
			}
			if ok {
				stay++
			}
		}
		if stay < len(have[table]) {
			for name := range have[table] {
				if _, ok := want[table][name]; !ok {
					gone = append(gone, name)
				}
			}
		}
		if len(changed)+len(gone) == 0 {
			continue
		}
		slices.Sort(changed)
		slices.Sort(gone)
		declared := slices.Concat(changed, gone)
		slices.SortFunc(declared, func(a, b string) int { return strings.Compare(b, a) })
		var waiting []string
		b.WriteString("*" + table + "\n")
		fill := func(name string) {
			for _, r := range want[table][name] {
				b.WriteString("-A " + name + " " + r + "\n")
			}
		}
		for _, name := range declared {
			b.WriteString(":" + name + " - [0:0]\n") // creates or empties the chain
			if slices.ContainsFunc(want[table][name], jumpsToOwn) {
				waiting = append(waiting, name)
			} else {
				fill(name)
			}
		}
		for _, name := range waiting {
			fill(name)
		}
		for _, name := range gone {
			b.WriteString("-X " + name + "\n")
		}
		b.WriteString("COMMIT\n")
		written = append(append(written, changed...), gone...)
	}
	return b.Bytes(), written
}

// jumpsToOwn reports whether a rule jumps to a chain of Berth.
func jumpsToOwn(rule string) bool {
	return strings.Contains(rule, "-j BERTH-") || strings.Contains(rule, "-g BERTH-")
}

// sameRules reports whether two lists are equal. Rules of unchanged services are the same strings,
// which makes the comparison fast.
func sameRules(a, b []string) bool {
	if len(a) != len(b) {
		return false
	}
	return len(a) == 0 || &a[0] == &b[0] || slices.Equal(a, b)
}

// parse reads the output of iptables-save for one table. It adds our chains to the set and returns
// the rules of other chains that jump to Berth's, in order.
func (s ruleSet) parse(table string, out []byte, ours func(chain string) bool) (jumps []string) {
	chains := s[table]
	for line := range bytes.Lines(out) {
		line = bytes.TrimRight(line, "\n")
		switch {
		case bytes.HasPrefix(line, []byte(":")):
			name, _, _ := strings.Cut(string(line[1:]), " ")
			if ours(name) {
				chains[name] = chains[name][:len(chains[name]):len(chains[name])]
			}
		case bytes.HasPrefix(line, []byte("-A ")):
			name, rest, _ := bytes.Cut(line[3:], []byte(" "))
			if ours(string(name)) {
				chains[string(name)] = append(chains[string(name)], string(rest))
			} else if bytes.Contains(rest, []byte("-j BERTH-")) {
				jumps = append(jumps, strings.ReplaceAll(string(line), `"`, ""))
			}
		}
	}
	return jumps
}
