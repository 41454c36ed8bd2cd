package network

import (
	"net"
	"net/netip"
	"os/exec"
	"testing"
)

// TestSelfTest: whatever drops or refuses the packets of pods is found, by what does not
// arrive. The rules are of iptables, but nothing here reads them.
//
//tier:long
func TestSelfTest(t *testing.T) {
	l := newLab(t)
	if _, err := exec.LookPath("iptables"); err != nil {
		t.Skip("iptables is not installed")
	}
	l.tell("n1", "n2", "n3")
	n := l.nodes["n1"]
	resolver := netip.AddrPortFrom(n.net.Gateway(), 53)
	var names net.Listener
	within(t, n.path, func() (err error) {
		names, err = net.Listen("tcp4", resolver.String())
		return err
	})
	iptables := func(args ...string) {
		t.Helper()
		within(t, n.path, func() error { return exec.Command("iptables", args...).Run() })
	}
	for _, c := range []struct {
		name string
		rule []string
		want Blocked
	}{
		{"no firewall", nil, Blocked{}},
		{"drops what comes to the node", []string{"INPUT", "-i", n.net.Bridge(), "-j", "DROP"}, Blocked{Names: true}},
		{"refuses what comes to the node", []string{"INPUT", "-i", n.net.Bridge(), "-j", "REJECT", "--reject-with", "icmp-admin-prohibited"}, Blocked{Names: true}},
		{"drops what passes the node", []string{"FORWARD", "-j", "DROP"}, Blocked{Forward: true}},
		{"refuses what passes the node", []string{"FORWARD", "-j", "REJECT"}, Blocked{Forward: true}},
		{"lets the pods of the cluster pass", []string{"FORWARD", "!", "-s", "10.77.0.0/16", "-j", "DROP"}, Blocked{}},
		{"drops something else", []string{"INPUT", "-p", "tcp", "--dport", "80", "-j", "DROP"}, Blocked{}},
	} {
		if c.rule != nil {
			iptables(append([]string{"-A"}, c.rule...)...)
		}
		within(t, n.path, func() error {
			var got Blocked
			for range 5 { // a busy machine may take its time with what passes
				var err error
				if got, err = n.net.Test(t.Context(), resolver, l.nodes["n2"].net.Gateway()); err != nil || got == c.want {
					return err
				}
			}
			t.Errorf("%s: %+v, want %+v", c.name, got, c.want)
			return nil
		})
		if c.rule != nil {
			iptables(append([]string{"-D"}, c.rule...)...)
		}
	}
	// A name server that is not there is no firewall's doing.
	names.Close()
	within(t, n.path, func() error {
		got, err := n.net.Test(t.Context(), resolver, netip.Addr{})
		if got != (Blocked{}) {
			t.Errorf("without a name server: %+v", got)
		}
		return err
	})
	if a, ok := n.net.Address(testPod); ok {
		t.Errorf("the test has kept the address %s", a)
	}
}

// The links of one test vanish in the background, possibly just when the next test has found them.
func TestLinkVanishesBeforeItIsDeleted(t *testing.T) {
	n := newLab(t).nodes["n1"].net
	pod, err := newNamespace()
	if err != nil {
		t.Fatal(err)
	}
	defer pod.Close()
	if _, err := n.Attach(testPod, handlePath(pod)); err != nil {
		t.Fatal(err)
	}
	found, err := n.h.LinkByName(n.port(testPod))
	if err != nil {
		t.Fatal(err)
	}
	if err := n.h.LinkDel(found); err != nil {
		t.Fatal(err)
	}
	if err := deleteLink(n.h, found); err != nil {
		t.Error(err)
	}
}
