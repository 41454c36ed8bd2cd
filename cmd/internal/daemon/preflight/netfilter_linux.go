package preflight

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
)

const installModules = "On Red Hat Enterprise Linux and its relatives, install kernel-modules-extra. After an upgrade of the kernel, restart the machine."

// trialRules use the matches and targets that every node needs. Adding a rule loads its kernel modules if they exist.
var trialRules = []struct{ modules, rule string }{
	{"xt_comment, xt_conntrack and xt_MASQUERADE", "-t nat -A POSTROUTING -o berth-trial -m comment --comment berth -m conntrack --ctstate DNAT -j MASQUERADE"},
	{"xt_statistic and xt_nat", "-t nat -A OUTPUT -o berth-trial -p tcp --dport 80 -m statistic --mode random --probability 0.5 -j DNAT --to-destination 127.0.0.1:80"},
	{"xt_addrtype and ipt_REJECT", "-t filter -A INPUT -i berth-trial -m addrtype --dst-type LOCAL -j REJECT"},
}

// checkIPTables checks that iptables can read the rules of this machine, and add those of a node to an empty network namespace.
func checkIPTables(ctx context.Context, program string) Result {
	if err := runIPTables(ctx, program, "-t nat -S POSTROUTING"); err != nil {
		return Result{"programs", Problem, fmt.Sprintf("iptables does not work: %v", err),
			"Load the kernel modules for NAT, or choose the other variant of iptables: update-alternatives --config iptables"}
	}
	return inNewNamespaces(func() Result {
		for _, trial := range trialRules {
			if err := runIPTables(ctx, program, trial.rule); err != nil {
				return Result{"programs", Problem, fmt.Sprintf("iptables cannot add the rules of a node: %v", err),
					"The kernel needs the modules nft_compat, " + trial.modules + ". " + installModules}
			}
		}
		return Result{Check: "programs", Status: OK}
	})
}

// runIPTables returns the output of a failed command as an error of one line.
func runIPTables(ctx context.Context, program, arguments string) error {
	out, err := exec.CommandContext(ctx, program, strings.Fields("-w "+arguments)...).CombinedOutput()
	if err == nil {
		return nil
	}
	line := strings.Join(strings.Fields(string(out)), " ")
	return errors.New(cmp.Or(line, err.Error()))
}

// bridgeSettings exists while br_netfilter is loaded.
const bridgeSettings = "/proc/sys/net/bridge"

// checkBridgeFilter warns unless br_netfilter is loaded or a node can load it. The kernel does not load it on demand.
func checkBridgeFilter(ctx context.Context, settings string) Report {
	if _, err := os.Stat(settings); err == nil {
		return nil
	}
	if modprobe := find("modprobe"); modprobe != "" && exec.CommandContext(ctx, modprobe, "--dry-run", "br_netfilter").Run() == nil {
		return nil
	}
	return Report{{"kernel", Warning, "the module br_netfilter cannot be loaded, so services and network policies will not work between the pods of one node",
		"Install kmod and run modprobe br_netfilter; for a container, do that on its host. " + installModules}}
}
