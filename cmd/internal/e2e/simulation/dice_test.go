package simulation

import "math/rand/v2"

// dice make the choices of one step. They depend only on the numbers that rapid has drawn for the
// step, so that a step does the same when shrinking takes others away.
type dice struct{ *rand.Rand }

func newDice(salt uint64, position int, number uint64) dice {
	return dice{rand.New(rand.NewPCG(mix(salt, uint64(position)), mix(number, salt)))}
}

// mix returns a well-distributed hash of two numbers.
func mix(a, b uint64) uint64 {
	var p rand.PCG
	p.Seed(a, b)
	p.Uint64()
	return p.Uint64()
}

func (d dice) percent(n int) bool { return d.IntN(100) < n }

func oneOf[T any](d dice, list ...T) T { return list[d.IntN(len(list))] }

// weighted returns an element of the list with a probability in proportion to its weight.
func weighted[T any](d dice, list []T, weight func(T) int) T {
	sum := 0
	for _, x := range list {
		sum += weight(x)
	}
	n, i := d.IntN(sum), 0
	for ; n >= weight(list[i]); i++ {
		n -= weight(list[i])
	}
	return list[i]
}

// pick returns one of the blocks that fit, or nil. It takes the one with the highest hash, so that
// the choice stays the same when other blocks are taken away.
func (d dice) pick(blocks []*block, fits func(*block) bool) *block {
	key := d.Uint64()
	var best *block
	for _, b := range blocks {
		if fits(b) && (best == nil || mix(key, uint64(b.id)) > mix(key, uint64(best.id))) {
			best = b
		}
	}
	return best
}
