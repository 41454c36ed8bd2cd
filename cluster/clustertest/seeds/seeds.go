// Package seeds chooses the seeds of all random tests, whether they use rapid or a loop over
// seeds. By default the seeds are fixed, so that a failure is caused by the change at hand. With
// -short, a test runs only the first few of them. The flags of rapid apply to both kinds of
// tests: -rapid.seed=N starts at another seed, which is how make soak runs fresh ones, and
// -rapid.checks=N sets how many seeds run.
//
// Only tests import this package. A package that uses rapid imports it for its side effect, in
// a file named seed_test.go.
package seeds

import (
	"flag"
	"iter"
	"math/rand/v2"
	"strconv"
	"testing"

	_ "pgregory.net/rapid" // defines the flags
)

const (
	seedFlag   = "rapid.seed"
	checksFlag = "rapid.checks"

	// fixed is the seed at which rapid starts by default.
	fixed = 20261223
	// few is the greatest number of seeds that a loop runs with -short.
	few = 10
)

func init() {
	if value(seedFlag) == 0 { // RAPID_SEED is not set
		setDefault(seedFlag, fixed)
	}
}

// SetChecks changes the number of cases that rapid runs by default, which is 100, for all tests
// of a package. Call it from TestMain. With -short, rapid runs a fifth of them.
func SetChecks(n uint64) {
	if !given(checksFlag) {
		setDefault(checksFlag, n)
	}
}

// Each returns the seeds of a test that runs the seeds 0 to n-1 by default. If the test fails
// within the loop, its log says how to repeat that seed alone.
func Each(t testing.TB, n uint64) iter.Seq[uint64] {
	first, last := Span(0, n-1)
	return func(yield func(uint64) bool) {
		seed, passed := first, !t.Failed()
		report := func() {
			if passed && t.Failed() {
				passed = false
				t.Logf("Seed %d failed. To repeat it, specify %s", seed, flagsFor(seed))
			}
		}
		defer report() // after t.Fatal
		for ; seed <= last && yield(seed); seed++ {
			report()
		}
	}
}

// flagsFor returns the flags with which a loop runs one seed.
func flagsFor(seed uint64) string {
	if seed == 0 { // the first by default; as a value of the flag, it asks for a random seed
		return "-" + checksFlag + "=1"
	}
	return "-" + seedFlag + "=" + strconv.FormatUint(seed, 10) + " -" + checksFlag + "=1"
}

// Span returns the first and the last seed of a test that runs the given ones by default.
func Span(first, last uint64) (uint64, uint64) {
	n := last - first + 1
	switch {
	case given(checksFlag):
		n = max(1, value(checksFlag))
	case testing.Short():
		n = max(1, min(few, n/few))
	}
	switch seed := value(seedFlag); seed {
	case fixed:
	case 0:
		first = rand.Uint64N(1e12)
	default:
		first = seed
	}
	return first, first + n - 1
}

// Standard reports whether tests run all of their default seeds. Only then can a test require
// that its random cases have covered enough, because other or fewer seeds may cover less.
func Standard() bool {
	return !testing.Short() && !given(checksFlag) && value(seedFlag) == fixed
}

func value(name string) uint64 {
	n, err := strconv.ParseUint(flag.Lookup(name).Value.String(), 10, 64)
	if err != nil {
		panic("seeds: -" + name + ": " + err.Error())
	}
	return n
}

// setDefault sets a flag without marking it as given.
func setDefault(name string, n uint64) {
	f := flag.Lookup(name)
	f.DefValue = strconv.FormatUint(n, 10)
	if err := f.Value.Set(f.DefValue); err != nil {
		panic("seeds: -" + name + ": " + err.Error())
	}
}

// given reports whether the command line has a flag.
func given(name string) (found bool) {
	flag.Visit(func(f *flag.Flag) { found = found || f.Name == name })
	return found
}
