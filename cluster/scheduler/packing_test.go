package scheduler

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object"
)

// fitsNaively tries every node for every pod.
func fitsNaively(room []object.Resource, pods []lot) bool {
	if len(pods) == 0 {
		return true
	}
	for n := range room {
		rest := slices.Clone(room)
		rest[n].CPU -= pods[0].size.CPU
		rest[n].Memory -= pods[0].size.Memory
		if rest[n].CPU >= 0 && rest[n].Memory >= 0 && pods[0].allows(int32(n)) && fitsNaively(rest, pods[1:]) {
			return true
		}
	}
	return false
}

func TestPackingEqualsNaive(t *testing.T) {
	size := func(t *rapid.T, most int) object.Resource {
		return object.Resource{CPU: object.CPU(rapid.IntRange(0, most).Draw(t, "cpu")), Memory: object.Bytes(rapid.IntRange(0, most).Draw(t, "memory"))}
	}
	rapid.Check(t, func(t *rapid.T) {
		room := []object.Resource{size(t, 12), size(t, 12), size(t, 12)}
		var lots, pods []lot
		for range rapid.IntRange(1, 4).Draw(t, "lots") {
			excluded := rapid.Int32Range(0, 5).Draw(t, "excluded")
			x := lot{size: size(t, 4), count: rapid.IntRange(0, 2).Draw(t, "count"), allows: func(n int32) bool { return n != excluded }}
			lots = append(lots, x)
			pods = append(pods, slices.Repeat([]lot{x}, x.count)...)
		}
		if got, want := newPacking(slices.Clone(room), lots).mayFit(), fitsNaively(room, pods); got != want {
			t.Fatalf("the packing answers %v, want %v", got, want)
		}
	})
}

// Each of twenty nodes holds one of these pods, but their sizes differ so that only a full search would show it.
func TestPackingThatRunsOutOfStepsMayFit(t *testing.T) {
	var lots []lot
	for i := range 21 {
		size := object.Resource{CPU: object.CPU(60 + i), Memory: object.Bytes(100 - i)}
		lots = append(lots, lot{size: size, count: 1, allows: func(int32) bool { return true }})
	}
	p := newPacking(slices.Repeat([]object.Resource{{CPU: 100, Memory: 100}}, 20), lots)
	if fits := p.mayFit(); !fits || p.steps > 2*maxPackingSteps {
		t.Errorf("the packing answers %v after %d steps", fits, p.steps)
	}
}
