package simulation

import (
	"slices"
	"strings"
	"testing"
)

// The agent of the primary's node stops, so the primary keeps its role and no other member takes it. A release then
// scales that member away. Its forecast must not count on an election, because the apply is reverted without one.
func TestForecastExpectsNoOverdueElection(t *testing.T) {
	const seed = 642408639526
	d := newDice(seed, 0, 1)
	w := newWorld(newMasters(t), (seed%(1<<20)+1)<<16, d)
	actor{world: w, dice: d, config: w.project.configs[0], waits: true}.operateDatabase()
	if w.failure != nil {
		t.Fatal(w.report())
	}
	forecastsVacancy := func(step string) bool {
		return strings.Contains(step, "berth apply: plan") && strings.Contains(step, "no member has passed its primary probe")
	}
	if !slices.ContainsFunc(w.steps, forecastsVacancy) {
		t.Errorf("the seed no longer draws this scenario: %v", w.steps)
	}
}
