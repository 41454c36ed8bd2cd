package stack

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/stacks/outcome"
	"github.com/berthdev/berth/cmd/internal/view"
)

// WaitCmd is `berth wait`.
type WaitCmd struct {
	cli.NamespaceFlags
	lookup.SelectorFlag
	Objects []string        `arg:"" name:"object" complete:"object" help:"Objects to wait for, such as deployment/web, pod/x, node/n1 or revision/shop-3. With --labels, give a kind such as pods."`
	For     awaited         `enum:"healthy,gone,exists" default:"healthy" placeholder:"CONDITION" help:"Condition to wait for: healthy, gone or exists. An ingress with TLS is healthy when it has its certificate."`
	Timeout object.Duration `default:"5m" placeholder:"DURATION" help:"Maximum time to wait."`
}

// awaited is the condition to wait for.
type awaited string

// UnmarshalText implements encoding.TextUnmarshaler. It also accepts kubectl's words for the same
// conditions.
func (a *awaited) UnmarshalText(text []byte) error {
	switch strings.ToLower(string(text)) {
	case "delete":
		*a = "gone"
	case "create":
		*a = "exists"
	case "condition=ready", "condition=available":
		*a = "healthy"
	case "condition=complete": // a job that runs only on request is healthy before
		return errors.New("use --for=healthy for a job that an apply runs; to follow a run on request: berth job run")
	default:
		*a = awaited(text)
	}
	return nil
}

// Run waits for the objects. After the timeout it returns an error with the code timeout. If an
// object has failed and does not become healthy by itself, the exit code is 4 at once.
func (c *WaitCmd) Run(s *cli.Session) error {
	cl, refs, err := lookup.NamedObjects(s, c.Objects, c.NamespaceFlags, c.Selector)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(s.Ctx, c.Timeout.D())
	defer cancel()
	for _, ref := range refs {
		if err := c.wait(ctx, s, cl, ref); err != nil {
			return err
		}
	}
	return nil
}

// wait waits for one object.
func (c *WaitCmd) wait(ctx context.Context, s *cli.Session, cl *client.Client, ref object.Ref) error {
	last := "does not exist"
	if c.For == "healthy" {
		if _, err := cl.Get(ctx, ref); object.IsCode(err, object.CodeNotFound) { // the wait itself reports other errors
			fmt.Fprintf(s.Stderr, "%s does not exist yet. Waiting up to %s...\n", ref, c.Timeout)
		}
	}
	if ref.Kind.Type() != "" && c.For == "healthy" {
		err := awaitInstance(ctx, s, cl, ref, &last)
		return c.waited(ctx, s, ref, err, last)
	}
	if ref.Kind == object.KindIngress && c.For == "healthy" {
		err := awaitCertificate(ctx, cl, ref, &last)
		return c.waited(ctx, s, ref, err, last)
	}
	if c.For == "healthy" {
		err := newTracker(ctx, s, cl, true).awaitHealthy(ref, &last)
		return c.waited(ctx, s, ref, err, last)
	}
	_, err := cl.WaitFor(ctx, ref, func(o object.Object) (bool, error) {
		if o != nil {
			last = "still exists"
		}
		return (o == nil) == (c.For == "gone"), nil
	})
	return c.waited(ctx, s, ref, err, last)
}

// awaitHealthy waits until an object is healthy, or has failed for good. how has its last state.
func (t tracker) awaitHealthy(ref object.Ref, how *string) error {
	for {
		o, err := t.client.WaitFor(t.ctx, ref, func(o object.Object) (healthy bool, _ error) {
			if o == nil {
				*how = "does not exist"
				return false, nil
			}
			healthy, *how = object.Healthy(o)
			return healthy && !lacksMembers(o) || hasFailed(o), nil
		})
		if err != nil || !hasFailed(o) {
			return err
		}
		if rev, ok := o.(*object.Revision); ok {
			return t.revisionFailure(rev)
		}
		if err := t.unlessRecovered(o); err != nil {
			return err
		}
	}
}

// lacksMembers reports whether an object is a stateful set with unready members. Its rollout may be complete, but a
// script that waits between two reboots must not go on.
func lacksMembers(o object.Object) bool {
	set, ok := o.(*object.StatefulSet)
	return ok && set.Status.Rollout.Ready < set.Replicas()
}

// hasFailed reports whether an object cannot become healthy unless it is changed.
func hasFailed(o object.Object) bool {
	switch x := o.(type) {
	case *object.Revision:
		p := x.Status.Phase
		return p == object.RevisionReverting || p.Final() && p != object.RevisionHealthy
	case *object.Pod: // a member is replaced under its name
		return x.Status.Phase == object.PodFailed && x.Owner.Kind != object.KindStatefulSet
	case object.Workload:
		return x.Health().State == object.HealthFailed
	}
	return false
}

// revisionFailure prints why a revision has failed and returns the exit code. It returns nil if the
// revision was superseded and a successor completes its changes.
func (t tracker) revisionFailure(rev *object.Revision) error {
	end, err := t.awaitOutcome(rev)
	if err != nil || end.State == outcome.Complete {
		return err
	}
	return errors.Join(view.Shortfall(t.s.Stderr, rev, end, t.s.Style(t.s.Stderr)), cli.ExitCode(cli.ExitFailed))
}

// unlessRecovered prints the failure of a workload and returns the exit code, unless the workload
// is given another version. That is known when the release that changes it has ended, since its
// revert puts the former version back.
func (t tracker) unlessRecovered(failed object.Object) error {
	ref := failed.Ref()
	if ref.Kind.Rolls() {
		rev, err := releaseOf(t.s, t.client, failed.Head().Stack, ref)
		if err == nil && rev != nil {
			_, _, err = t.follow(appliedAs(rev), nil)
		}
		if err != nil {
			return err
		}
		if now, err := t.client.Get(t.ctx, ref); ignoreUnreadable(err) != nil || err == nil && !hasFailed(now) {
			return err
		}
	}
	_, how := object.Healthy(failed)
	t.s.PrintError(&object.Error{Code: object.CodeConflict, Ref: ref, Message: "has failed and does not become healthy by itself: " + how, Hint: "See: berth describe " + ref.String()})
	return cli.ExitCode(cli.ExitFailed)
}

// waited prints that the object is as desired, or returns the error, with its last state after the timeout.
func (c *WaitCmd) waited(ctx context.Context, s *cli.Session, ref object.Ref, err error, last string) error {
	if ctx.Err() != nil && s.Ctx.Err() == nil {
		return &object.Error{Code: object.CodeTimeout, Ref: ref, Message: fmt.Sprintf("not %s after %s: %s", c.For, c.Timeout, last), Hint: "See: berth describe " + ref.String()}
	}
	if err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "%s: %s\n", ref, c.For)
	return nil
}

// awaitInstance waits until an instance and all that it makes are healthy. how has what is missing.
func awaitInstance(ctx context.Context, s *cli.Session, cl *client.Client, ref object.Ref, how *string) error {
	parts := client.Mirror{Keep: func(o object.Object) bool { return o.Ref() == ref || o.Head().Instance == ref }}
	watch := client.WatchOptions{Kinds: append(lookup.AllKinds(), ref.Kind), Namespace: ref.Namespace, Rows: true}
	return cl.WatchUntil(ctx, watch, &parts, func([]object.WatchEvent) (bool, error) {
		now, err := cl.Parts(ctx, ref)
		if object.IsCode(err, object.CodeNotFound) {
			*how = "does not exist"
			return false, nil
		}
		if err != nil {
			return false, err
		}
		ok, missing := now.Healthy()
		if *how = missing; ok {
			return true, nil
		}
		for _, part := range now.Objects {
			if hasFailed(part.Object) {
				return false, newTracker(ctx, s, cl, true).unlessRecovered(part.Object)
			}
		}
		return false, nil
	})
}
