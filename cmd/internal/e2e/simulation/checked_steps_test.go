package simulation

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// checkedRelease is a deployment like that of berth init. It takes a strategy, the size of its step and an image.
const checkedRelease = `
berth { stack = "a" }
deployment "web" {
  replicas = 2
  disruption_budget { max_unavailable = 1 }
  update {
    strategy = %q
    step "try" {
      %s
      check "errors" {
        count             = 2
        success_condition = "< 5%%"
        signal { metric = "error_rate" }
      }
    }
  }
  pod {
    labels = { app = "web" }
    spread { over = "node" }
    container "web" {
      image = %q
      port "http" { port = 80 }
      readiness {
        http { port = "http" }
      }
    }
  }
}
service "web" {
  selector = { app = "web" }
  port "http" { port = 80 }
}
`

// Whichever node fails, and whenever it does, the old version serves until the new one has passed its check.
func TestOldVersionServesUntilTheCheckPasses(t *testing.T) {
	failures := []struct {
		when  string
		lines []string
	}{
		{"long before", []string{"lose NODE", "wait 5m", "begin a two"}},
		{"just before", []string{"lose NODE", "begin a two"}},
		{"in the step", []string{"begin a two", "wait 8s", "lose NODE"}},
	}
	m := <-newPool(t)
	var run uint64
	for _, u := range []struct{ strategy, size string }{{"rolling", "scale = 1"}, {"canary", "weight = 50"}} {
		archive := &txtar.Archive{Files: []txtar.File{
			{Name: "one/main.hcl", Data: fmt.Appendf(nil, checkedRelease, u.strategy, u.size, "app:1")},
			{Name: "two/main.hcl", Data: fmt.Appendf(nil, checkedRelease, u.strategy, u.size, "app:2")},
		}}
		for _, failure := range failures {
			for _, node := range nodeNames {
				t.Run(u.strategy+"/"+failure.when+"/"+node, func(t *testing.T) {
					run++
					d := newDice(0, 0, 1)
					s := script{actor: actor{world: newWorld(m, run<<16, d), dice: d}, archive: archive}
					s.require("the first release", s.do("apply", []string{"a", "one"}))
					for _, line := range failure.lines {
						words := strings.Fields(strings.ReplaceAll(line, "NODE", node))
						s.require(line, s.do(words[0], words[1:]))
					}
					s.require("the step", s.passStepWithout(node))
					s.rest()
					s.require("the second release", contains(describeCluster(s.state()), "revision/a-2: apply healthy"))
					if s.failure != nil {
						t.Fatal(s.report())
					}
				})
			}
		}
	}
}

// passStepWithout waits for the end of the first step of web. Until then, an old pod has to serve on another node.
func (s *script) passStepWithout(node string) error {
	web := object.Ref{Kind: object.KindDeployment, Namespace: object.DefaultNamespace, Name: "web"}
	for range 300 {
		s.pass(time.Second)
		d, ok := state.Find[*object.Deployment](s.state(), web)
		if !ok || d.Status.Canary == nil || d.Status.Canary.Step > 0 {
			return nil
		}
		serves := false
		for p := range s.state().PodsOf(object.Ref{Kind: object.KindReplicaSet, Namespace: d.Namespace, Name: d.Status.Proven}) {
			serves = serves || p.Status.Ready && !p.Spec.Stop && p.Spec.Node != node
		}
		if !serves {
			return fmt.Errorf("no old pod serves without %s", node)
		}
	}
	return fmt.Errorf("the step does not end without %s", node)
}
