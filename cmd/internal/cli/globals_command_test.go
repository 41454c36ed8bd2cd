package cli_test

import (
	"testing"

	"github.com/berthdev/berth/cmd/internal/cli"
)

func TestCommandForTheSameCluster(t *testing.T) {
	for want, g := range map[string]cli.Globals{
		"berth": {Token: "secret"},
		"berth --config /tmp/c --cluster prod --address 10.0.0.1:7400,10.0.0.2:7400": {Config: "/tmp/c", Cluster: "prod", Address: "10.0.0.1:7400,10.0.0.2:7400"},
		`berth --cluster 'ann'\''s $(id)'`:                                           {Cluster: "ann's $(id)"},
	} {
		if got := g.Command(); got != want {
			t.Errorf("%s, want %s", got, want)
		}
	}
}
