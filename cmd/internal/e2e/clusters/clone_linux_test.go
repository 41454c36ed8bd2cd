package clusters

import (
	"fmt"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// TestClonedMachineDrill boots a copy of the machine that has the site's data, while a client writes. The copy stays on
// while the original is rebooted with a new address, which is its best chance to take over.
//
//tier:drill 1m30s
func TestClonedMachineDrill(t *testing.T) {
	shareMachine(t)
	l := startLab(t, lab.Options{})
	writes := l.Client.StartWrites(labItems)
	l.AwaitHealthy(writes)
	original, other := ledgerMachine(t, l)

	clone := original.Clone("clone", 21)
	clone.Boot()
	bothAddresses := fmt.Sprintf("is already running at %s.*%s", original.Address(), clone.Address())
	for _, role := range []string{"master", "node"} {
		clone.Await(fmt.Sprintf("journalctl --boot --unit berth-%s | grep '%s'", role, bothAddresses))
	}
	other.Await(fmt.Sprintf("berth events node/%s | grep '%s'", original.Name, bothAddresses))
	l.AwaitHealthy(writes)

	former := original.Address()
	original.ChangeAddress(22)
	original.Run(fmt.Sprintf("sed -i s/%s/%s/g /etc/berth/*.env", former, original.Address()))
	original.Run("systemctl restart berth-master berth-node")
	other.Await(fmt.Sprintf("berth master list | grep '%s.*alive'", original.Address()))
	l.AwaitHealthy(writes)

	if log := clone.Run("journalctl --boot --unit berth-master --unit berth-node"); strings.Contains(log, " is up") {
		t.Errorf("the copy has started:\n%s", log)
	}
	checkStored(t, l, writes.Stop().Confirmed())
}
