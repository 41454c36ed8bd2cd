package daemon

import (
	"os/exec"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/machine"
)

// After a new DHCP lease, the machine's own address comes after the floating one.
func TestFloatingAddressIsNotAdvertised(t *testing.T) {
	if testing.Short() || !machine.Privileged() {
		t.Skip("network namespaces need root")
	}
	runtime.LockOSThread() // the thread ends with the test, and the namespace with it
	if err := syscall.Unshare(syscall.CLONE_NEWNET); err != nil {
		t.Fatal(err)
	}
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(`link add uplink type bridge
		link add floating51 type bridge
		address add 192.0.2.80/32 dev floating51 scope host
		address add 192.0.2.80/32 dev uplink
		address add 192.0.2.11/24 dev uplink
	`)
	if out, err := ip.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if got, err := Advertised(":7400"); got != "192.0.2.11" {
		t.Errorf("the machine advertises %q (%v)", got, err)
	}
}
