package host

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/machines/programs"
)

const installedPath = "usr/local/bin/berth"

func requireError(t *testing.T, err error, want string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), want) {
		t.Fatalf("got %v, want an error with %q", err, want)
	}
}

func TestOnlyVerifiedUploadsAreActivated(t *testing.T) {
	s, h := newSandbox(t)
	s.write(installedPath, standIn("1.0.0"))
	install := func(content string) error {
		s.write("local", content)
		p := &programs.Program{Version: "2.0.0", Path: s.path("local"), SHA256: fmt.Sprintf("%x", sha256.Sum256([]byte(content)))}
		return h.Install(t.Context(), machines.Machine{}, nil, p)
	}
	requireError(t, install(standIn("3.0.0")), "3.0.0 instead of 2.0.0")
	requireError(t, install("#!/bin/sh\nexit 1"), "does not run")
	s.inputLimit = 20
	requireError(t, install(standIn("2.0.0")), "incomplete")
	requireError(t, h.Activate(t.Context(), "2.0.0"), "1.0.0 instead of 2.0.0")
	if files, _ := os.ReadDir(s.path("usr/local/bin")); len(files) != 1 {
		t.Errorf("failed uploads have left files: %v", files)
	}

	s.inputLimit = 0
	s.check(install(standIn("2.0.0")))
	s.inputLimit = 20 // a repeated step sends nothing
	s.check(install(standIn("2.0.0")))
	if s.read(installedPath) != standIn("1.0.0") {
		t.Error("the upload has replaced the program")
	}
	for range 2 {
		s.check(h.Activate(t.Context(), "2.0.0"))
	}
	if s.read(installedPath) != standIn("2.0.0") {
		t.Error("the activation has not replaced the program")
	}
}

func TestPackagesWaitForTheLock(t *testing.T) {
	s, h := newSandbox(t)
	s.tool("dpkg", ":")
	s.tool("apt-get", `if mkdir "$ROOT/tried-$1"; then echo 'E: Could not get lock'; exit 100; fi; echo "$1" >>"$ROOT/log"`)
	s.check(h.Install(t.Context(), machines.Machine{}, []string{"runc"}, nil))
	if got := s.read("log"); got != "update\ninstall\n" {
		t.Errorf("apt-get has run %q", got)
	}
	s.tool("apt-get", "echo 'E: Unable to locate package runc'; exit 100")
	requireError(t, h.Install(t.Context(), machines.Machine{}, []string{"runc"}, nil), "Unable to locate")
}

func TestJoinPassesTextAndKeepsTheDataDirectory(t *testing.T) {
	s, h := newSandbox(t)
	s.addNodeByHand()
	m := machines.Machine{Name: "a", MasterFlags: []string{`--x=it's "$HOME" *`}, NodeFlags: []string{"--cpu=1"}}
	s.check(h.Join(t.Context(), m, machines.Roles{Master: true}, []string{"b:7400", "c:7400"}, "secret"))
	want := `[cluster][join][b:7400,c:7400][--roles=master][--token-file=-][--name=a][--master-flag=--x=it's "$HOME" *][--data=` + s.path("srv") + "]<secret>\n"
	if got := s.read("log"); got != want {
		t.Errorf("got  %swant %s", got, want)
	}
}

func TestRefusedFlagsRestartNothing(t *testing.T) {
	s, h := newSandbox(t)
	s.addNodeByHand()
	requireError(t, h.Restart(t.Context(), object.RoleNode, []string{"--bad"}), "unknown flag")
	s.check(h.Restart(t.Context(), object.RoleNode, nil))
	if log := s.read("log"); strings.Count(log, "restart berth-node") != 1 || strings.Contains(log, "--set-flags") {
		t.Errorf("want one restart and unchanged flags, got:\n%s", log)
	}
}

func TestInterruptedMarkKeepsThePreviousOne(t *testing.T) {
	s, h := newSandbox(t)
	s.check(h.Mark(t.Context(), machines.Mark{Serial: 1}))
	s.inputLimit = 5
	requireError(t, h.Mark(t.Context(), machines.Mark{Serial: 2}), "not arrived")
	if got := s.probe().Facts(server).Mark; got == nil || got.Serial != 1 {
		t.Errorf("the mark is %v", got)
	}
	for range 2 {
		s.check(h.Unmark(t.Context()))
	}
	if got, err := h.ReadMark(t.Context()); got != nil || err != nil {
		t.Errorf("after Unmark: %v, %v", got, err)
	}
}

func TestRebootHappensOnce(t *testing.T) {
	s, h := newSandbox(t)
	s.check(h.Reboot(t.Context(), "first-boot"))
	s.write("proc/sys/kernel/random/boot_id", "second-boot\n")
	s.check(h.Reboot(t.Context(), "first-boot"))
	if log := s.read("log"); strings.Count(log, "reboot") != 1 {
		t.Errorf("want one reboot, got:\n%s", log)
	}
}

func TestLeaveKeepsDataAndOtherRoles(t *testing.T) {
	s, h := newSandbox(t)
	s.addNodeByHand()
	s.check(h.Stop(t.Context(), object.RoleMaster)) // The machine has no such service.
	s.check(h.Leave(t.Context(), machines.Roles{Ingress: true}))
	s.check(h.Stop(t.Context(), object.RoleNode))
	s.check(h.Leave(t.Context(), machines.Roles{Node: true, Ingress: true}))
	const want = "systemctl disable --quiet --now berth-node\n[cluster][leave][--local][--auto-approve][--roles=node]<>\n"
	if got := s.read("log"); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestCrashingUpgradeReturnsToThePreviousProgram(t *testing.T) {
	for name, x := range map[string]struct {
		crashes             int
		format              string
		master, keepsFormat bool
		want                string
	}{
		"it runs":                   {0, "5", true, false, "2.0.0"},
		"it recovers":               {2, "5", true, false, "2.0.0"},
		"it keeps crashing":         {99, "5", true, false, "1.0.0"},
		"the format may have risen": {99, "6", true, false, "2.0.0"},
		"other masters are older":   {99, "6", true, true, "1.0.0"},
		"it is only a node":         {99, "6", false, false, "1.0.0"},
	} {
		s, h := newSandbox(t)
		s.write(installedPath, standIn("1.0.0"))
		s.write("usr/local/bin/.berth-upload-2.0.0", strings.Replace(standIn("2.0.0"), `"5"`, `"`+x.format+`"`, 1))
		if x.master {
			s.write("var/lib/berth/master/raft/raft.db", "")
		}
		const counter = "units/berth-node--property=NRestarts"
		s.write(counter, "0")
		s.tool("sleep", fmt.Sprintf(`n=$(cat "$ROOT/%s"); echo $((n + (n < %d))) >"$ROOT/%[1]s"`, counter, x.crashes))
		for range 2 { // for the master and for the node
			s.check(h.Activate(t.Context(), "2.0.0"))
		}
		err := h.Upgrade(t.Context(), object.RoleNode, "1.0.0", x.keepsFormat)
		facts := s.probe().Facts(server)
		if facts.Installed != x.want || facts.Previous != "1.0.0" || (err == nil) != (x.want == "2.0.0") {
			t.Errorf("%s: %s is installed, and %q is kept: %v", name, facts.Installed, facts.Previous, err)
		}
		s.check(h.Activate(t.Context(), "1.0.0")) // without an upload
	}
}
