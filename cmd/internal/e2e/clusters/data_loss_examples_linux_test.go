package clusters

import (
	"fmt"
	"strings"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// lossExample is a configuration of PostgreSQL for TestDataLossDrill.
type lossExample struct {
	name, source   string
	members        int
	role, password string // The role's database has the same name.
	rename         func(configuration string) string
}

// lossExamples has the shipped module, and two pairs of members for the choice between a replica and a backup. The echo of
// the official image's shell would change the backslash in a password.
var lossExamples = []lossExample{
	{name: "database", source: replicaWorkload, members: 2, role: "postgres", password: "twelve knots", rename: renameBlock("stateful_set", "stateful_set")},
	{name: "operator", source: e2e.Root + "/examples/operator", members: 2, role: "postgres", password: `twelve\tknot's`, rename: renameBlock(`"postgres"`, "resource.postgres")},
	{name: "module", source: "testdata/data_loss", members: 1, role: "app", password: `twelve\tknot's`, rename: strings.NewReplacer(`= "db"`, `= "orders"`).Replace},
}

// renameBlock returns a function that changes the label of a block from db to orders.
func renameBlock(header, kind string) func(string) string {
	replacer := strings.NewReplacer(header+` "db"`, header+` "orders"`, kind+".db", kind+".orders")
	return func(configuration string) string {
		return fmt.Sprintf("%s\nmoved {\n  from = %s.db\n  to = %[2]s.orders\n}\n", replacer.Replace(configuration), kind)
	}
}
