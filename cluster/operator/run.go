package operator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"reflect"
	"runtime/debug"
	"sync"
	"syscall"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

const (
	steps       = 16                             // that a process has under way at most
	stepTime    = object.WorkLease - stepReserve // for one call of reconcile
	stepReserve = 10 * time.Second               // to send its result
	firstPause  = time.Second                    // after an error of the masters; it doubles
	lastPause   = 30 * time.Second
)

// Main is the main function of a controller: it calls reconcile for instances of a resource type
// that need it, for several at a time but never twice for one. It runs until SIGTERM or SIGINT and
// then finishes the steps under way.
//
// reconcile does the next step for an instance and returns. It is called when the instance, one of
// its pods or the type has changed, after RequeueAfter, and after an error: then in one second to
// five minutes. Its context ends after 50 seconds. It may be interrupted at any place and continue in
// another process, so it has to decide by what it finds, not by what it remembers.
func Main[T any](typ string, reconcile func(context.Context, *Instance[T]) error) {
	run(func(ctx context.Context, c *client.Client) error { return Run(ctx, c, typ, reconcile) })
}

// run connects to the masters as the command line does, and ends the process with exit code 1 after
// an error.
func run(work func(context.Context, *client.Client) error) {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	err := func() error {
		config, err := client.Load("", os.Getenv)
		if err != nil {
			return err
		}
		c, err := client.New(config)
		if err != nil {
			return err
		}
		defer c.Close()
		return work(ctx, c)
	}()
	if err != nil {
		slog.Error(withHint(err))
		os.Exit(1)
	}
}

// withHint returns an error with what to do about it.
func withHint(err error) string {
	var e *object.Error
	if errors.As(err, &e) && e.Hint != "" {
		return err.Error() + ". " + e.Hint
	}
	return err.Error()
}

// Run is Main with a client and a context of the caller's. It returns an error only if T cannot have
// variables. While the masters do not answer or refuse the client, it tries again.
func Run[T any](ctx context.Context, c *client.Client, typ string, reconcile func(context.Context, *Instance[T]) error) error {
	known, err := variablesOf(reflect.TypeFor[T]())
	if err != nil {
		return err
	}
	work(ctx, c, typ, func(ctx context.Context, item *object.WorkItem) object.WorkResult {
		in := Instance[T]{Ref: item.Ref, Pods: item.Pods, History: item.History, Deleting: item.Deleting, Exec: execIn(c), Stop: stopBy(c, "stopped by the controller of "+typ)}
		var r object.WorkResult
		vars := reflect.ValueOf(&in.Vars).Elem()
		err := decode(item.Variables, typ, known, vars)
		if err == nil {
			r.Variables, err = step(known, vars, func() error { return reconcile(ctx, &in) })
		}
		if err != nil {
			r.Error = err.Error()
			slog.Warn(in.Ref.String() + ": " + withHint(err))
			return r
		}
		r.RequeueAfter = object.Duration(in.RequeueAfter)
		if r.RequeueAfter != 0 {
			r.RequeueAfter = max(r.RequeueAfter, object.Duration(time.Second)) // it may be in the past
		}
		return r
	})
	return nil
}

// step calls reconcile and returns the variables that it has changed. A panic is an error.
func step(known []variable, vars reflect.Value, reconcile func() error) (map[string]any, error) {
	before, err := encode(known, vars)
	if err != nil {
		return nil, err
	}
	err = safely(reconcile)
	after, wrong := encode(known, vars)
	if wrong != nil {
		return nil, errors.Join(err, wrong)
	}
	return changed(before, after), err
}

// safely calls a function of the user's. A panic must not end the steps for other instances.
func safely(f func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			slog.Error("a step failed because of a bug", "panic", fmt.Sprint(p), "stack", string(debug.Stack()))
			err = fmt.Errorf("panic: %v", p)
		}
	}()
	return f()
}

// work takes items out of a queue until ctx ends, and sends what do returns for them. Then it waits
// for the steps under way, which the end of ctx does not interrupt.
func work(ctx context.Context, c *client.Client, queue string, do func(context.Context, *object.WorkItem) object.WorkResult) {
	var under sync.WaitGroup
	defer under.Wait()
	free := make(chan struct{}, steps)
	pauses := backoff.ExponentialBackOff{InitialInterval: firstPause, Multiplier: 2, MaxInterval: lastPause}
	var failing object.Code
	for ctx.Err() == nil {
		select {
		case free <- struct{}{}:
		case <-ctx.Done():
			return
		}
		item, err := c.Dequeue(ctx, queue)
		if err != nil {
			<-free
			if ctx.Err() != nil {
				return
			}
			if code := object.CodeOf(err); code != failing { // once; the text may differ each time
				slog.Warn("no work from the masters, trying again: " + withHint(err))
				failing = code
			}
			if failing == object.CodeNoLeader || failing == object.CodeUnavailable || failing == object.CodeTimeout {
				pauses.Reset() // work must go on soon after an outage; only refusals are retried more and more slowly
			}
			select {
			case <-time.After(pauses.NextBackOff()):
			case <-ctx.Done():
			}
			continue
		}
		if failing != "" {
			slog.Info("the masters answer again")
		}
		pauses.Reset()
		failing = ""
		if item == nil {
			<-free
			continue
		}
		under.Go(func() {
			defer func() { <-free }()
			finish(ctx, c, item, do)
		})
	}
}

// finish does one item and sends its result.
func finish(ctx context.Context, c *client.Client, item *object.WorkItem, do func(context.Context, *object.WorkItem) object.WorkResult) {
	ctx = context.WithoutCancel(ctx)
	leased, cancel := context.WithTimeout(ctx, object.WorkLease)
	defer cancel()
	inner, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	r := do(inner, item)
	r.ID = item.ID
	if err := c.Complete(leased, r); err != nil {
		slog.Warn(item.Ref.String() + ": " + withHint(err))
	}
}
