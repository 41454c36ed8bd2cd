package proxy

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Ports are opened only against a firewall's default, so that the owner's bans hold. The jump to their
// chain therefore follows the other rules of INPUT, but precedes the first that refuses everyone.

var lateJumps = map[string]string{
	chainAdmitted: `-m comment --comment "berth: members" -j ` + chainAdmitted,
	chainIngress:  `-m comment --comment "berth: ingress" -j ` + chainIngress,
}

// generalRule matches a rule that selects no client and no port. Its group is the target.
var generalRule = regexp.MustCompile(`^(?:(?:(?:! )?-i \S+|-d \S+|-[pm] (?:tcp|udp)|--tcp-flags FIN,SYN,RST,ACK SYN|` +
	`-m (?:state|conntrack) --\w+ \S*NEW\S*|-m comment --comment (?:"[^"]*"|\S+)) )*-[jg] (\S+)`)

// passesVisitors matches the rules by which ordinary packets leave a chain that drops the rest, such as ufw-not-local.
var passesVisitors = regexp.MustCompile(`^(-m addrtype --dst-type LOCAL |-m limit .*)?-j RETURN$`)

// isDefault reports whether a rule carries out the firewall's default.
func isDefault(rule string, chains map[string][]string) bool {
	match := generalRule.FindStringSubmatch(rule)
	if match == nil || strings.HasPrefix(match[1], "BERTH-") {
		return false
	}
	target := match[1]
	logsAsBlocked := strings.HasSuffix(target, "-after-logging-input") // in ufw
	if target == "DROP" || target == "REJECT" || logsAsBlocked {
		return true
	}
	for _, inner := range chains[target] {
		if passesVisitors.MatchString(inner) {
			return false
		}
		if isDefault(inner, chains) { // the kernel allows no loops
			return true
		}
	}
	return false
}

// lateJumpCommands returns what puts the jump in its place, or removes it. It is empty if all is correct.
func lateJumpCommands(chains map[string][]string, jump string, needed bool) string {
	have := chains["INPUT"]
	want := slices.DeleteFunc(slices.Clone(have), func(rule string) bool { return rule == jump })
	commands := strings.Repeat("-D INPUT "+jump+"\n", len(have)-len(want))
	if needed {
		// The jump of the ingress comes last, so that the two do not compete for one place.
		place := slices.IndexFunc(want, func(rule string) bool { return rule == lateJumps[chainIngress] || isDefault(rule, chains) })
		if place < 0 {
			place = len(want)
		}
		want = slices.Insert(want, place, jump)
		commands += fmt.Sprintf("-I INPUT %d %s\n", place+1, jump)
	}
	if slices.Equal(have, want) {
		return ""
	}
	return commands
}

// placeLateJump moves the jump in one transaction, and reports whether that was necessary.
func (k *kernel) placeLateJump(ctx context.Context, to string, needed bool) (bool, error) {
	isOwners := func(chain string) bool { return !strings.HasPrefix(chain, "BERTH-") }
	have, _, err := k.readChains(ctx, isOwners, "filter")
	if err != nil {
		return false, err
	}
	commands := lateJumpCommands(have["filter"], lateJumps[to], needed)
	if commands == "" {
		return false, nil
	}
	return true, k.write(ctx, []byte("*filter\n"+commands+"COMMIT\n"))
}
