package host

import (
	"fmt"
	"io"
	"strings"
	"testing"
)

func TestDistributions(t *testing.T) {
	for release, want := range map[string]string{
		"ID=debian\nVERSION_ID=\"13\"":    "",
		"ID=debian":                       "",
		"ID=debian\nVERSION_ID=\"11\"":    "cannot install packages",
		"ID=ubuntu\nVERSION_ID=\"24.04\"": "",
		"ID=ubuntu\nVERSION_ID=\"22.04\"": "cannot make or restore backups",
		"ID=\"rocky\"\nVERSION_ID=\"9.4\"\nPRETTY_NAME=\"Rocky Linux 9.4\"": "cannot install packages on Rocky Linux 9.4",
	} {
		s, _ := newSandbox(t)
		s.write("etc/os-release", release)
		r := s.probe()
		got := ""
		for _, problem := range r.Facts(server).Problems {
			got += problem.Summary
		}
		for _, warning := range r.Warnings(server) {
			got += warning.Summary
		}
		if !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("%q: got %q, want %q", release, got, want)
		}
	}
}

func TestUpdatesKeepTheOwnersSettings(t *testing.T) {
	const written = "etc/apt/apt.conf.d/19berth-updates"
	for upgrades, want := range map[string]string{
		"":  "APT::Periodic::Update-Package-Lists \"1\";\nAPT::Periodic::Unattended-Upgrade \"1\";\n",
		"7": "APT::Periodic::Update-Package-Lists \"1\";\n",
		"0": "",
	} {
		s, h := newSandbox(t)
		s.write(written, "")
		s.tool("apt-config", `case $4 in *Upgrade) echo `+upgrades+`;; esac`)
		refused := s.probe().updates().Obstacle != ""
		s.check(h.EnableUpdates(t.Context(), server, nil))
		if got := s.read(written); got != want || refused != (want == "") {
			t.Errorf("with the setting %q, the file has %q, and the plan warns: %t", upgrades, got, refused)
		}
	}
}

func TestAddressesOfAMachine(t *testing.T) {
	s, _ := newSandbox(t)
	s.write("proc/net/route", "eth0 00000000 010200C0 0003 0 0 0 00000000 0 0 0\neth1 0000000A 00000000 0001 0 0 0 000000FF 0 0 0\n")
	s.tool("ip", `echo '2: eth0    inet 192.0.2.7/24 scope global eth0
2: eth0    inet 192.0.2.100/32 scope global eth0
2: eth0    inet6 2001:db8::1234/64 scope global temporary dynamic
2: eth0    inet6 2001:db8::7/64 scope global
3: eth1    inet 10.0.0.7 peer 10.0.0.1/32 scope global eth1
4: docker0    inet 172.17.0.1/16 scope global docker0'`)
	r := s.probe()
	got := fmt.Sprintln(r.Detect(""), r.Detect("10.0.0.2"), r.Detect("2001:db8::2"), r.sources(server))
	if want := "192.0.2.7 10.0.0.7 2001:db8::7 [192.0.2.7 2001:db8::7 10.0.0.7 192.0.2.7]\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestLongUploadShowsProgress(t *testing.T) {
	var shown string
	io.Copy(io.Discard, &meter{from: strings.NewReader(strings.Repeat("x", 2048)), report: func(message string) { shown += message }})
	if !strings.HasPrefix(shown, "2") || !strings.HasSuffix(shown, "uploaded") {
		t.Errorf("got %q", shown)
	}
}
