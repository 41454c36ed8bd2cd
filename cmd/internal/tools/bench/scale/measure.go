package scale

import (
	"context"
	"time"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/bench/table"
)

// sample is the servers' cost of work that had a time limit.
type sample struct {
	lab.Cost
	finished bool
}

// value returns a figure of the work.
func (s sample) value(n float64) table.Value {
	if !s.finished {
		return table.Value{State: table.Unfinished, Number: n}
	}
	return measured(n)
}

// total returns a time that would have grown further if the work had not been stopped.
func (s sample) total(d time.Duration) table.Value {
	if !s.finished {
		return table.Value{State: table.MoreThan, Number: milliseconds(d)}
	}
	return measured(milliseconds(d))
}

// sample measures servers while work runs, for at most the limit.
func (t *trial) sample(ctx context.Context, servers lab.Group, limit time.Duration, work func(context.Context) error) (s sample, err error) {
	s.Cost, err = servers.Measure(func() (err error) {
		s.finished, err = lab.Bounded(ctx, t.limit(limit), work)
		return err
	})
	return s, err
}

// measure measures and profiles the masters while work runs. The label distinguishes the cases of a row.
func (c *cluster) measure(ctx context.Context, label string, limit time.Duration, work func(context.Context) error) (s sample, err error) {
	err = c.profile(ctx, label, func() (err error) {
		s, err = c.trial.sample(ctx, c.masters, limit, work)
		return err
	})
	return s, err
}

// A cheap case is repeated this often, unless that would take longer than repeatFor.
const (
	repetitions = 9
	repeatFor   = 4 * time.Second
)

// repeat returns the median of the values that once returns. It stops at a value that is not complete.
func repeat(once func() (table.Value, error)) (table.Value, error) {
	var numbers []float64
	// The number of values is odd at the end, so that the median is one of them.
	for began := time.Now(); len(numbers)%2 == 0 || len(numbers) < repetitions && time.Since(began) < repeatFor; {
		v, err := once()
		if err != nil || v.State != table.Measured {
			return v, err
		}
		numbers = append(numbers, v.Number)
	}
	return measured(median(numbers)), nil
}

// mastersTime returns the masters' processor time for a command that changes nothing, in milliseconds.
func (c *cluster) mastersTime(ctx context.Context, label string, limit time.Duration, args ...string) (v table.Value, err error) {
	err = c.profile(ctx, label, func() (err error) {
		v, err = repeat(func() (table.Value, error) {
			s, err := c.trial.sample(ctx, c.masters, limit, func(ctx context.Context) error {
				_, err := c.berth(ctx, args...)
				return err
			})
			return s.total(s.CPU), err
		})
		return err
	})
	return v, err
}
