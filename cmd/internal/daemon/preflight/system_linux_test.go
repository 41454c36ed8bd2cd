package preflight

import (
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o700); err != nil { //nolint:gosec // some are programs
		t.Fatal(err)
	}
}

func TestAllProblemsAreReportedAtOnce(t *testing.T) {
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer taken.Close()
	bin := t.TempDir()
	write(t, filepath.Join(bin, "containerd"), "#!/bin/sh\necho containerd github.com/containerd/containerd v1.4.13 abc\n")
	write(t, filepath.Join(bin, "apt-get"), "")
	t.Setenv("PATH", bin)
	all := programs // without root, the real ones are found outside of PATH, too
	t.Cleanup(func() { programs = all })
	programs = []Program{all[0], {Name: "no-such-program", Deb: "its-package", RPM: "its-rpm"}}
	e := Run(t.Context(), Needs{
		Systemd: true, Containers: true, Dir: filepath.Join(bin, "containerd", "data"),
		Ports:  []Port{{taken.Addr().String(), "--listen"}},
		Ranges: []Range{{netip.MustParsePrefix("127.0.0.0/16"), "--pods"}},
	}).Err("be a node")
	if e == nil {
		t.Fatal("there is no problem")
	}
	for _, want := range []string{
		"- systemd: ", "- programs: not found: no-such-program", "Install with: sudo apt-get update && sudo apt-get install its-package", "containerd v1.4.13", "is too old",
		"- ports: cannot use " + taken.Addr().String(), "with --listen", "- ranges: ", "with --pods", "- disk: cannot use",
	} {
		if !strings.Contains(e.Hint, want) {
			t.Errorf("%q is missing in:\n%s", want, e.Hint)
		}
	}
}

func TestKernels(t *testing.T) {
	for release, want := range map[string]Status{"4.19.0-27-amd64": Problem, "5.2.21": Problem, "5.10.0": Warning, "5.12.0": OK, "6.1.0-rpi7": OK, "unusual": OK} {
		if got := CheckKernel(release); got.Status != want {
			t.Errorf("%s: %+v, want %s", release, got, want)
		}
	}
}

func TestCgroups(t *testing.T) {
	for want, files := range map[string]map[string]string{
		"v2 with cpu, memory and pids":           {"cgroup.controllers": "cpuset cpu io memory pids\n"},
		"v1 with cpu, memory and pids":           {"cpu/cgroup.procs": "", "memory/cgroup.procs": "", "pids/cgroup.procs": ""},
		"lacks the controllers memory":           {"cgroup.controllers": "cpuset cpu io pids\n", "memory/cgroup.procs": ""},
		"lacks the controllers cpu, memory, pid": {},
	} {
		dir := t.TempDir()
		for name, text := range files {
			write(t, filepath.Join(dir, name), text)
		}
		if got := checkCgroups(dir, true); !strings.Contains(got.Detail, want) || (got.Status == OK) != strings.HasPrefix(want, "v") {
			t.Errorf("%+v, want %q", got, want)
		}
	}
}
