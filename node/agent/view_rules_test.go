package agent

import (
	"context"
	"log/slog"
	"testing"
)

type mendingTool struct {
	NetworkTool
	mended []string
}

func (x mendingTool) Ensure(context.Context) ([]string, error) { return x.mended, nil }

type countedHostPorts struct {
	HostPorts
	checks int
}

func (x *countedHostPorts) Ensure() error {
	x.checks++
	return nil
}

func TestHostPortsReturnWithTheRulesOfServices(t *testing.T) {
	for want, mended := range [][]string{nil, {"a chain"}} {
		ports, log := &countedHostPorts{}, slog.New(slog.DiscardHandler)
		a := &Agent{log: log, reports: newReporter("n1", nil, nil, log)}
		a.cfg = Config{HostPorts: ports, Tools: []NamedTool{{"services", mendingTool{mended: mended}}}}
		a.ensureTools(t.Context(), map[string]string{})
		if ports.checks != want {
			t.Errorf("after the repair of %q, host ports were checked %d times", mended, ports.checks)
		}
	}
}
