package scale

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

const blocksHead = `variable "tag" {
  default = "v1"
}

locals {
  labels = { team = "big" }
  host   = "api.example"
}
`

// blockBody is a deployment. Its name replaces the @, and its number of pods replaces REPLICAS.
const blockBody = `replicas = REPLICAS
update {
  surge = 1
  unavailable = 0
}
pod {
  labels = merge(local.labels, { app = "@" })
  container "main" {
    image = "localhost/team/@:${var.tag}"
    env = {
      NAME = "@"
      URL = "http://${local.host}/@"
    }
    port "http" { port = 8080 }
    resources {
      cpu = "100m"
      memory = "64Mi"
    }
    readiness {
      http {
        path = "/healthz"
        port = "http"
      }
      period = "5s"
    }
  }
}
`

// language is a program with its form of the same configuration.
type language struct {
	program, extension, head, block string
	directory                       string   // of the configuration, in the bed
	chdir, check                    []string // the arguments that select the directory, and that check its format
}

func (t *trial) berthLanguage() language {
	return language{
		program: t.berth, extension: ".hcl", directory: "big", chdir: []string{"-C", "big"}, check: []string{"fmt", "--check"},
		head: "berth {\n  stack = \"big\"\n}\n\n" + blocksHead, block: "deployment \"@\" {\n" + blockBody + "}\n",
	}
}

// tofuLanguage uses the built-in resource terraform_data, which needs no provider. Nested blocks become objects.
var tofuLanguage = language{
	program: "tofu", extension: ".tf", directory: "tofu", chdir: []string{"-chdir=tofu"}, check: []string{"fmt", "-check"}, head: blocksHead,
	block: "resource \"terraform_data\" \"@\" {\ninput = {\n" + regexp.MustCompile(`(?m)^( *\w+)( "\w+")? \{`).ReplaceAllString(blockBody, "$1 = {") + "}\n}\n",
}

// writeBlocks writes a formatted configuration with n deployments in twenty files.
func (c *cluster) writeBlocks(ctx context.Context, l language, n, replicas int) error {
	const files = 20
	file := func(number int) string { return fmt.Sprint(l.directory, "/part", number, l.extension) }
	block := strings.Replace(l.block, "REPLICAS", fmt.Sprint(replicas), 1)
	if err := errors.Join(c.Write(l.directory+"/main"+l.extension, l.head), c.Write(file(0), block)); err != nil {
		return err
	}
	if _, err := c.Run(ctx, l.program, slices.Concat(l.chdir, []string{"fmt"})...); err != nil {
		return err
	}
	formatted, err := os.ReadFile(c.Path(file(0)))
	for f := 0; f < files && err == nil; f++ {
		var text strings.Builder
		for i := f; i < n; i += files {
			text.WriteString(strings.ReplaceAll(string(formatted), "@", fmt.Sprint("w", i)))
		}
		err = c.Write(file(f), text.String())
	}
	return err
}

// changeOneBlock changes the memory of the first deployment.
func (c *cluster) changeOneBlock(l language) error {
	file := l.directory + "/part0" + l.extension
	text, err := os.ReadFile(c.Path(file))
	if err != nil {
		return err
	}
	return c.Write(file, strings.Replace(string(text), "64Mi", "65Mi", 1))
}

// commandTime returns the processor time of a command and of the masters, if there are any, in milliseconds.
func (c *cluster) commandTime(ctx context.Context, l language, args ...string) (table.Value, error) {
	var client time.Duration
	s, err := c.trial.sample(ctx, c.masters, 4*time.Minute, func(ctx context.Context) error {
		r, err := c.Run(ctx, l.program, slices.Concat(l.chdir, args)...)
		client = r.CPU
		return err
	})
	return s.total(s.CPU + client), err
}

func format(ctx context.Context, t *trial) error {
	f := figure{"processor time", "ms", ofPeer(1.0 / 3)}
	measure := func(l language, put func(figure, table.Value)) error {
		return t.inBed(func(c *cluster) error {
			if err := c.writeBlocks(ctx, l, t.size(10_000), 0); err != nil {
				return err
			}
			v, err := c.medianTime(ctx, l, l.check...)
			if err == nil {
				put(f, v)
			}
			return err
		})
	}
	if err := measure(t.berthLanguage(), t.put); err != nil || !t.measuresPeer("tofu", f) {
		return err
	}
	return measure(tofuLanguage, func(f figure, v table.Value) { t.putPeer("tofu", f, v) })
}

// blockStep is a command on a large configuration.
type blockStep struct {
	name string
	run  func() (table.Value, error)
}

// blockSteps returns the commands for a new configuration. The apply includes its plan.
func (c *cluster) blockSteps(ctx context.Context, l language, apply func() (table.Value, error)) []blockStep {
	return []blockStep{
		{"validate", func() (table.Value, error) { return c.medianTime(ctx, l, "validate") }},
		{"plan", func() (table.Value, error) { return c.medianTime(ctx, l, "plan") }},
		{"apply", apply},
	}
}

// medianTime is commandTime for a command that can be repeated.
func (c *cluster) medianTime(ctx context.Context, l language, args ...string) (table.Value, error) {
	return repeat(func() (table.Value, error) { return c.commandTime(ctx, l, args...) })
}

// runSteps profiles the steps for n deployments, and passes their times to record.
func (c *cluster) runSteps(ctx context.Context, n int, steps []blockStep, record func(step string, v table.Value)) error {
	for _, s := range steps {
		err := c.profile(ctx, fmt.Sprint(s.name, "-", n), func() error {
			v, err := s.run()
			if err != nil {
				return err
			}
			if record(s.name, v); v.State != table.Measured {
				return fmt.Errorf("the step %s has reached its time limit; raise it with PATIENCE", s.name)
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// withBlocks calls do with three masters, a configuration of n deployments, and a node for every 100 pods.
func (t *trial) withBlocks(ctx context.Context, n, replicas int, do func(*cluster, language) error) error {
	return t.inCluster(ctx, shape{masters: 3, nodes: (n*replicas + 99) / 100, flags: []string{"--plan-limit=256Mi"}}, func(c *cluster) error {
		c.Setenv("BERTH_PIN_IMAGES", "cluster")
		l := t.berthLanguage()
		if err := c.writeBlocks(ctx, l, n, replicas); err != nil {
			return err
		}
		return do(c, l)
	})
}

// manyBlocks measures only the cost of the configuration, so its deployments have no pods.
func manyBlocks(ctx context.Context, t *trial) error {
	sizes := [2]int{t.size(10_000), t.size(50_000)}
	few := map[string]table.Value{}
	for i, n := range sizes {
		err := t.withBlocks(ctx, n, 0, func(c *cluster, l language) error {
			steps := c.blockSteps(ctx, l, func() (table.Value, error) { return c.commandTime(ctx, l, "apply", "--auto-approve") })
			return c.runSteps(ctx, n, steps, func(step string, v table.Value) {
				if i == 0 {
					few[step] = v
				} else {
					t.putGrowth(step, "blocks", sizes, [2]table.Value{few[step], v}, 5.5)
				}
			})
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// applyUntilReady returns the processor time of an apply, and that of the masters until its pods are ready.
func (c *cluster) applyUntilReady(ctx context.Context, l language, pods int) (table.Value, error) {
	v, err := c.commandTime(ctx, l, "apply", "--auto-approve", "--detach")
	if err != nil || v.State != table.Measured {
		return v, err
	}
	rollout, err := c.masters.Measure(func() error {
		if err := c.makeReady(ctx, pods); err != nil {
			return err
		}
		return lab.Sleep(ctx, comparisonDelay) // otherwise the next step would pay for the comparison
	})
	return measured(v.Number + milliseconds(rollout.CPU)), err
}

// blocksBesideTofu gives the deployments pods, so that Berth's plans include their forecasts.
func blocksBesideTofu(ctx context.Context, t *trial) error {
	const replicas = 2
	n := t.size(10_000)
	figures := map[string]figure{
		"validate": {"validate", "ms", nil},
		"plan":     {"first plan", "ms", ofPeer(1.0 / 10)},
		"apply":    {"apply", "ms", nil},
		"change":   {"plan of one change", "ms", ofPeer(1.0 / 30)},
	}
	measure := func(c *cluster, l language, put func(figure, table.Value), apply func() (table.Value, error)) error {
		steps := append(c.blockSteps(ctx, l, apply), blockStep{"change", func() (table.Value, error) {
			if err := c.changeOneBlock(l); err != nil {
				return table.Value{}, err
			}
			return c.medianTime(ctx, l, "plan")
		}})
		return c.runSteps(ctx, n, steps, func(step string, v table.Value) { put(figures[step], v) })
	}
	err := t.withBlocks(ctx, n, replicas, func(c *cluster, l language) error {
		return measure(c, l, t.put, func() (table.Value, error) { return c.applyUntilReady(ctx, l, n*replicas) })
	})
	if err != nil || !t.measuresPeer("tofu", figures["plan"], figures["change"]) {
		return err
	}
	return t.inBed(func(c *cluster) error {
		if err := c.writeBlocks(ctx, tofuLanguage, n, replicas); err != nil {
			return err
		}
		put := func(f figure, v table.Value) { t.putPeer("tofu", f, v) }
		return measure(c, tofuLanguage, put, func() (table.Value, error) { return c.commandTime(ctx, tofuLanguage, "apply", "-auto-approve") })
	})
}
