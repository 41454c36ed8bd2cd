package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"
)

const stackCount = 100

// writeStacks writes the deployments of writeLiteral as stacks, each of which reads the one before it.
func writeStacks(root string) error {
	for s := range stackCount {
		var b bytes.Buffer
		fmt.Fprintf(&b, "berth {\n  stack = \"s%03d\"\n}\n\n", s)
		depth := "0"
		if s > 0 {
			fmt.Fprintf(&b, "data \"stack\" \"s%03d\" {}\n\n", s-1)
			depth = fmt.Sprintf("data.stack.s%03d.outputs.depth + 1", s-1)
		}
		fmt.Fprintf(&b, "output \"depth\" {\n  value = %s\n}\n\n", depth)
		for i := range deployments / stackCount {
			fmt.Fprintf(&b, block, fmt.Sprintf("d%05d", s*deployments/stackCount+i), 1)
		}
		dir := filepath.Join(root, fmt.Sprintf("s%03d", s))
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(filepath.Join(dir, "main.hcl"), b.Bytes(), 0o644); err != nil {
			return err
		}
	}
	return nil
}

// stacks compares a plan of many stacks with one of a single stack that has all their objects. The two take
// turns, and the medians count.
func stacks(b *bed) error {
	one, many := filepath.Join(b.tmp, "one"), filepath.Join(b.tmp, "many")
	if err := os.Mkdir(one, 0o755); err != nil {
		return err
	}
	if err := writeLiteral(one); err != nil {
		return err
	}
	if err := writeStacks(many); err != nil {
		return err
	}
	const runs = 5
	var took [2][]float64
	for range runs {
		for i, args := range [][]string{{"-C", one, "plan"}, {"plan", "--all", many}} {
			began := time.Now()
			if _, err := b.run(args...); err != nil {
				return err
			}
			took[i] = append(took[i], time.Since(began).Seconds())
		}
	}
	slices.Sort(took[0])
	slices.Sort(took[1])
	b.figures = append(b.figures,
		Figure{Name: "first plan of 100 stacks with 100 blocks each", Value: took[1][runs/2], Unit: "s"},
		Figure{Name: "the same, against one stack of 10,000", Value: took[1][runs/2] / took[0][runs/2], Unit: "×", Goal: 1.5})
	return nil
}
