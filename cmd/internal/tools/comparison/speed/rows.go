package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// row is a measurement that can be selected. It gives one or more lines of the table.
type row struct {
	name       string
	systems    []string
	measure    func(*trial, context.Context) error
	ownCluster bool
}

var orchestrators = []string{berth, kubernetes, tuned}

// rows run in this order. Each removes its pods, but diff leaves its objects, so it is the last on the shared node.
var rows = []row{
	{name: "idle", systems: orchestrators, measure: (*trial).idle},
	{name: "first", systems: allSystems, measure: (*trial).first},
	{name: "unprobed", systems: orchestrators, measure: (*trial).unprobed},
	{name: "many", systems: allSystems, measure: (*trial).many},
	{name: "loaded", systems: orchestrators, measure: (*trial).loaded},
	{name: "roll", systems: orchestrators, measure: (*trial).roll},
	{name: "endpoints", systems: orchestrators, measure: (*trial).endpoints},
	{name: "commands", systems: orchestrators, measure: (*trial).commands},
	{name: "diff", systems: orchestrators, measure: (*trial).diff},
	{name: "place", systems: orchestrators, measure: placeOn(500), ownCluster: true},
	{name: "place-large", systems: []string{berth, tuned}, measure: placeOn(1000), ownCluster: true},
}

func rowNames() []string {
	var names []string
	for _, r := range rows {
		names = append(names, r.name)
	}
	return names
}

// order is the work of one box.
type order struct {
	System   string
	Rows     []string
	Divide   int
	WithNode bool
}

func (o order) selects(row string) bool { return slices.Contains(o.Rows, row) }

func (o order) size(full int) int { return max(1, full/o.Divide) }

// trial is the measurement of one system in its box.
type trial struct {
	*box.Box
	order
	api     *box.Kubernetes // It is nil for other systems.
	floor   *floor          // It is nil for orchestrators.
	apps    int
	figures []figure
}

// measure stops at the first failure, because the pods that are left would distort later rows.
func measure(ctx context.Context, b *box.Box, o order) ([]figure, error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Minute)
	defer cancel()
	t := &trial{Box: b, order: o}
	var err error
	if !slices.Contains(orchestrators, o.System) {
		t.floor, err = startFloor(ctx, t)
	} else if o.WithNode {
		err = t.startCluster(ctx)
	}
	if err != nil {
		return t.figures, err
	}
	for _, r := range rows {
		if !o.selects(r.name) {
			continue
		}
		if err := r.measure(t, ctx); err != nil {
			return t.figures, fmt.Errorf("%s: %w", r.name, err)
		}
	}
	return t.figures, nil
}

func (t *trial) put(work string, values ...quantity) {
	f := figure{work, values}
	t.figures = append(t.figures, f)
	fmt.Fprintf(os.Stderr, "  %s: %s\n", work, f.text())
}
