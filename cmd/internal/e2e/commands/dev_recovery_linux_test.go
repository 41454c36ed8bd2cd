package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/berthdev/berth/cmd/internal/dev"
)

// An empty first master creates no new cluster while another master has data.
func TestDevUpJoinsTheMasterThatHasData(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for elections in real time")
	}
	t.Parallel()
	u := newNewcomer(t)
	u.saves("main.hcl", `secret "db" { data = { password = "correct horse" } }`)
	u.types(0, "berth dev up --simulate --nodes 1 && berth apply --auto-approve")
	cluster, err := dev.Open(filepath.Join(u.home, "dev"))
	if err != nil {
		t.Fatal(err)
	}
	hosts := map[string]*dev.Host{}
	for _, h := range cluster.File.Hosts {
		hosts[h.Name] = h
	}
	lose := func(name string) {
		u.types(0, "berth dev stop --kill "+name)
		if err := os.RemoveAll(cluster.DataDir(hosts[name])); err != nil {
			t.Fatal(err)
		}
	}
	const unchanged = "berth dev up --simulate && berth plan --detailed-exitcode"

	u.types(0, "berth master remove m1")
	lose("m1")
	u.types(0, unchanged)

	lose("m1")
	lose("m2")
	m3 := hosts["m3"]
	u.types(0, "berth dev stop m3")
	u.types(0, fmt.Sprintf("berth cluster recover --no-service --auto-approve --master-data %s --listen %s --raft %s", cluster.DataDir(m3), m3.API(), m3.Raft()))
	u.types(0, unchanged)
}
