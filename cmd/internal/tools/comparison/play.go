package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// order is the work of one box.
type order struct {
	Cases        []testCase
	OnKubernetes bool
	Parallel     int
	StepLimit    time.Duration
}

// result has a case's observations, the notes of its conversions, and the errors of its steps.
type result struct {
	Name          string
	Seen          observations
	Notes, Errors []string
}

// player runs cases on one system.
type player struct {
	box       *box.Box
	system    system
	collector *collector
	stepLimit time.Duration
}

// playAll starts a cluster and runs the cases on it.
func playAll(ctx context.Context, b *box.Box, o order) ([]result, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(box.Host, box.ReportPort))
	if err != nil {
		return nil, err
	}
	defer listener.Close()
	p := player{box: b, collector: &collector{byCase: map[string]observations{}}, stepLimit: o.StepLimit}
	go p.collector.serve(listener)
	if o.OnKubernetes {
		p.system, err = kubernetes{b}, startKubernetes(ctx, b, o.Cases)
	} else {
		p.system, err = berth{b}, b.StartBerth(ctx)
	}
	if err != nil {
		return nil, err
	}
	results := make([]result, len(o.Cases))
	var group errgroup.Group
	group.SetLimit(o.Parallel)
	for i, c := range o.Cases {
		group.Go(func() error {
			began := time.Now()
			results[i] = p.play(ctx, c)
			fmt.Fprintf(os.Stderr, "ran %s in %s\n", c.Name, time.Since(began).Round(time.Second))
			return nil
		})
	}
	return results, group.Wait()
}

func (p player) play(ctx context.Context, c testCase) result {
	r := result{Name: c.Name}
	for _, s := range c.Steps {
		if err := p.perform(ctx, c, s, &r); err != nil && s.Argument != "fails" {
			r.Errors = append(r.Errors, fmt.Sprintf("%s: %v", s.Verb, err))
		}
	}
	r.Seen = p.collector.seen(c.Name)
	// This only makes room for the next case. The steps may have deleted everything already.
	_ = p.perform(ctx, c, step{Verb: "delete"}, &r)
	return r
}

func (p player) perform(ctx context.Context, c testCase, s step, r *result) error {
	limited, cancel := context.WithTimeout(ctx, p.stepLimit)
	defer cancel()
	switch s.Verb {
	case "apply":
		return p.apply(limited, c, 1, r)
	case "update":
		return p.apply(limited, c, 2, r)
	case "delete":
		return p.system.delete(limited, c.Name)
	case "kill":
		return p.system.deletePod(limited, c.Name, s.Argument)
	case "sleep":
		return lab.Sleep(ctx, time.Duration(s.Number)*time.Second)
	default:
		return p.until(ctx, s, r)
	}
}

func (p player) apply(ctx context.Context, c testCase, version int, r *result) error {
	if err := p.box.Write(manifestFile(c.Name), c.manifest(version)); err != nil {
		return err
	}
	notes, err := p.system.apply(ctx, c.Name)
	for _, note := range notes {
		if !slices.Contains(r.Notes, note) {
			r.Notes = append(r.Notes, note)
		}
	}
	return err
}

// until waits for values of a key. Their absence is an observation and not an error.
func (p player) until(ctx context.Context, s step, r *result) error {
	limit := p.stepLimit
	if len(r.Errors) > 0 {
		limit = 10 * time.Second // After a failed step, the values will probably never arrive.
	}
	_, err := lab.Bounded(ctx, limit, func(ctx context.Context) error {
		return lab.Until(ctx, 100*time.Millisecond, func() (bool, error) {
			return len(p.collector.seen(r.Name)[s.Argument]) >= s.Number, nil
		})
	})
	return err
}
