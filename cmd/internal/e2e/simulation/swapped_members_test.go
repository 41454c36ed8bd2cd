package simulation

import "testing"

// Two members swap their nodes after the state was saved, and one of these nodes is lost. The recovered state has one
// member where the other is found, which must not count as having shared that node.
func TestRecoveryKeepsSwappedMembersApart(t *testing.T) {
	const seed = 212839363544
	d := newDice(seed, 0, 1)
	w := newWorld(newMasters(t), (seed%(1<<20)+1)<<16, d)
	actor{world: w, dice: d, waits: true}.surviveDisaster()
	if w.failure != nil {
		t.Fatal(w.report())
	}
	if w.counts["move done"] != 2 || w.counts["volume refilled"] == 0 {
		t.Errorf("the seed no longer draws this scenario: %v", w.steps)
	}
}
