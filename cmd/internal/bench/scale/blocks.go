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

	"github.com/berthdev/berth/cmd/internal/bench/table"
)

const blocksHead = `variable "tag" {
  default = "v1"
}

locals {
  labels = { team = "big" }
  host   = "api.example"
}
`

// blockBody is a deployment without pods, since only the configuration is measured. Its name replaces the @.
const blockBody = `replicas = 0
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

// writeBlocks writes a formatted configuration with n blocks in twenty files.
func (c *cluster) writeBlocks(ctx context.Context, l language, n int) error {
	const files = 20
	file := func(number int) string { return fmt.Sprint(l.directory, "/part", number, l.extension) }
	if err := errors.Join(c.Write(l.directory+"/main"+l.extension, l.head), c.Write(file(0), l.block)); err != nil {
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
	f := figure{"processor time", "ms", &table.Goal{Limit: 1.0 / 3, Of: table.OfPeer}}
	measure := func(l language, put func(figure, table.Value)) error {
		return t.inBed(func(c *cluster) error {
			if err := c.writeBlocks(ctx, l, t.size(10_000)); err != nil {
				return err
			}
			v, err := repeat(func() (table.Value, error) { return c.commandTime(ctx, l, l.check...) })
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

// blockTimes has the processor times for a new configuration. The apply includes its plan.
type blockTimes struct{ validate, plan, apply, planOneChange table.Value }

// blockTimes measures a configuration in a cluster without masters, as OpenTofu needs it, or with them.
func (c *cluster) blockTimes(ctx context.Context, l language, n int, approve string, withChange bool) (times blockTimes, err error) {
	step := func(v *table.Value, label string, repeated bool, args ...string) {
		if err != nil {
			return
		}
		once := func() (table.Value, error) { return c.commandTime(ctx, l, args...) }
		err = c.profile(ctx, fmt.Sprint(label, "-", n), func() (err error) {
			if repeated {
				*v, err = repeat(once)
			} else {
				*v, err = once()
			}
			return err
		})
	}
	err = c.writeBlocks(ctx, l, n)
	step(&times.validate, "validate", true, "validate")
	step(&times.plan, "plan", true, "plan")
	step(&times.apply, "apply", false, "apply", approve)
	if withChange && err == nil {
		err = c.changeOneBlock(l)
		step(&times.planOneChange, "change", true, "plan")
	}
	return times, err
}

func (t *trial) berthBlockTimes(ctx context.Context, n int, withChange bool) (times blockTimes, err error) {
	err = t.inCluster(ctx, shape{masters: 3, flags: []string{"--plan-limit=256Mi"}}, func(c *cluster) (err error) {
		c.Setenv("BERTH_PIN_IMAGES", "cluster")
		times, err = c.blockTimes(ctx, t.berthLanguage(), n, "--auto-approve", withChange)
		return err
	})
	return times, err
}

func manyBlocks(ctx context.Context, t *trial) error {
	sizes := [2]int{t.size(10_000), t.size(50_000)}
	few, err := t.berthBlockTimes(ctx, sizes[0], false)
	if err != nil {
		return err
	}
	many, err := t.berthBlockTimes(ctx, sizes[1], false)
	if err != nil {
		return err
	}
	t.putGrowth("validate", "blocks", sizes, [2]table.Value{few.validate, many.validate}, 5.5)
	t.putGrowth("plan", "blocks", sizes, [2]table.Value{few.plan, many.plan}, 5.5)
	t.putGrowth("apply", "blocks", sizes, [2]table.Value{few.apply, many.apply}, 5.5)
	return nil
}

func blocksBesideTofu(ctx context.Context, t *trial) error {
	record := func(times blockTimes, put func(figure, table.Value)) {
		put(figure{work: "validate", unit: "ms"}, times.validate)
		put(figure{work: "first plan", unit: "ms"}, times.plan)
		put(figure{work: "apply", unit: "ms"}, times.apply)
		put(figure{work: "plan of one change", unit: "ms"}, times.planOneChange)
	}
	times, err := t.berthBlockTimes(ctx, t.size(10_000), true)
	if err != nil {
		return err
	}
	if record(times, t.put); !t.measuresPeer("tofu", figure{work: "validate"}) {
		return nil
	}
	return t.inBed(func(c *cluster) error {
		times, err := c.blockTimes(ctx, tofuLanguage, t.size(10_000), "-auto-approve", true)
		if err == nil {
			record(times, func(f figure, v table.Value) { t.putPeer("tofu", f, v) })
		}
		return err
	})
}
