package example

import (
	"testing"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
)

func TestLoop(t *testing.T) {
	for seed := range seeds.Each(t, 50) {
		if seed%50 == 7 {
			t.Fatal("unlucky")
		}
	}
}

func TestProperty(t *testing.T) { check(t) }

func check(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		if rapid.IntRange(0, 20).Draw(t, "n") == 13 {
			t.Fatal("unlucky")
		}
	})
}

func TestSkipped(t *testing.T) {
	if !seeds.Standard() {
		t.Skip("needs the default seeds")
	}
	check(t)
}

func TestNotRandom(t *testing.T) { t.Fatal("this test must not run") }
