package preflight

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/machine"
)

func needNamespaces(t *testing.T) {
	t.Helper()
	if testing.Short() || !machine.Privileged() {
		t.Skip("network namespaces need root")
	}
}

// Without the modules of its extensions, iptables still lists chains. "make kernel" hides real modules.
func TestIPTablesWithoutExtension(t *testing.T) {
	needNamespaces(t)
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	for _, extension := range []string{"comment", "conntrack", "addrtype", "statistic", "MASQUERADE", "REJECT"} {
		write(t, filepath.Join(bin, "iptables"), "#!/bin/sh\ncase $* in *"+extension+"*) echo not supported; exit 4; esac\n")
		e := checkPrograms(t.Context(), "", true).Err("be a node")
		if e == nil {
			t.Fatalf("without %s, there is no problem", extension)
		}
		if !strings.Contains(e.Hint, "not supported") || !strings.Contains(e.Hint, "t_"+extension) {
			t.Errorf("without %s, the problems are:\n%s", extension, e.Hint)
		}
	}
}

func TestTrialRulesDoNotChangeTheMachine(t *testing.T) {
	needNamespaces(t)
	program := find("iptables")
	if program == "" {
		t.Skip("iptables is not installed")
	}
	if result := checkIPTables(t.Context(), program); result.Status != OK {
		t.Skip(result.Detail)
	}
	for _, trial := range trialRules {
		exists := strings.Fields("-w " + strings.Replace(trial.rule, " -A ", " -C ", 1))
		if exec.Command(program, exists...).Run() == nil {
			t.Errorf("the machine has the rule %s", trial.rule)
		}
	}
}

func TestBridgeFilter(t *testing.T) {
	bin := t.TempDir()
	t.Setenv("PATH", bin)
	loaded, notLoaded := bin, filepath.Join(bin, "missing")
	for _, c := range []struct {
		settings, modprobe string
		warnings           int
	}{{loaded, "exit 1", 0}, {notLoaded, "exit 0", 0}, {notLoaded, "exit 1", 1}} {
		write(t, filepath.Join(bin, "modprobe"), "#!/bin/sh\n"+c.modprobe)
		if got := checkBridgeFilter(t.Context(), c.settings).With(Warning); len(got) != c.warnings {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
