package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"sync/atomic"
	"time"

	"github.com/berthdev/berth/node/agent/internal/wait"
	"github.com/berthdev/berth/node/runtime/container"
)

// The error of a failed start does not say whether the pod or the node is broken. So the agent repeats the step
// without anything that a user has chosen, and only the result of this self-test decides whether the node is ready.

const (
	selfTestPeriod  = time.Minute
	selfTestRetry   = 2 * time.Second // while the test fails
	selfTestTimeout = 30 * time.Second
	selfTestPod     = "berth.self_test.0" // no pod can have this id
)

// selfTestingRuntime is a Runtime that can find out whether it is able to start containers.
type selfTestingRuntime interface {
	SelfTest(ctx context.Context) error
	// Attributes returns the current versions of its programs.
	Attributes() map[string]string
}

// selfTest is the state of the node's self-test.
type selfTest struct {
	running wait.Slots    // has one slot
	network atomic.Bool   // a pod has got no network, so the test includes that until it passes
	ended   chan struct{} // has an element if last may have changed
	last    atomic.Pointer[selfTestResult]
	began   atomic.Pointer[time.Time] // of the test that is running
}

// failure returns the error of the last test, or of one that is overdue. A call that waits for a disk ignores its context.
func (t *selfTest) failure() error {
	if began := t.began.Load(); began != nil && time.Since(*began) > selfTestTimeout {
		return fmt.Errorf("the self-test has not ended within %s; check the node's disk and containerd", selfTestTimeout)
	}
	return t.last.Load().err
}

type selfTestResult struct {
	began      time.Time
	err        error
	attributes map[string]string // of the node
}

// repeatSelfTest runs the self-test until ctx ends.
func (a *Agent) repeatSelfTest(ctx context.Context) {
	for {
		last, pause := a.selfTest.last.Load(), selfTestRetry
		if last.err == nil {
			pause = time.Until(last.began.Add(selfTestPeriod))
		}
		select {
		case <-ctx.Done():
			return
		case <-a.selfTest.ended:
		case <-time.After(pause):
			_ = a.runSelfTest(ctx) // the node's condition shows the error
		}
	}
}

// nodeFault is called when the start of a pod has failed. It returns an error if the node is the cause.
func (a *Agent) nodeFault(ctx context.Context) error {
	err := a.selfTest.failure()
	if err == nil && ctx.Err() == nil {
		err = a.runSelfTest(ctx)
	}
	if err == nil {
		return nil
	}
	return &container.UnavailableError{Message: "node " + a.cfg.Node + " cannot start containers", Err: err}
}

// networkFault is nodeFault for an error of a pod's namespaces or network. It returns that error if the node works.
func (a *Agent) networkFault(ctx context.Context, err error) error {
	a.selfTest.network.Store(true)
	return cmp.Or(a.nodeFault(ctx), err)
}

// runSelfTest returns the result of a test that begins after the call. Concurrent callers share one.
func (a *Agent) runSelfTest(ctx context.Context) error {
	t, called := &a.selfTest, time.Now()
	if err := t.running.Acquire(ctx); err != nil {
		return err
	}
	defer t.running.Release()
	last := t.last.Load()
	if last.began.After(called) {
		return last.err
	}
	// A pod that is deleted meanwhile must not make the test fail.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), selfTestTimeout)
	defer cancel()
	result := &selfTestResult{began: time.Now(), attributes: last.attributes}
	t.began.Store(&result.began)
	if r, ok := a.cfg.Runtime.(selfTestingRuntime); ok {
		result.err, result.attributes = r.SelfTest(ctx), map[string]string{}
		maps.Copy(result.attributes, last.attributes)
		maps.Copy(result.attributes, r.Attributes())
	}
	if result.err == nil && t.network.Load() {
		result.err = a.testNetwork()
		t.network.Store(result.err != nil)
	}
	if result.err != nil && last.err != nil && sameFault(result.err, last.err) {
		result.err = last.err
	}
	t.last.Store(result)
	t.began.Store(nil)
	select {
	case t.ended <- struct{}{}:
	default:
	}
	if (result.err == nil) != (last.err == nil) {
		a.updateCondition()
	}
	return result.err
}

var digits = regexp.MustCompile(`[0-9]+`)

// sameFault reports whether two errors differ only in numbers, such as times and process IDs. Each new message would be
// a write to the masters' log for the node and all its waiting pods.
func sameFault(a, b error) bool {
	return digits.ReplaceAllString(a.Error(), "") == digits.ReplaceAllString(b.Error(), "")
}

// testNetwork creates and removes the namespaces and the network of a pod.
func (a *Agent) testNetwork() error {
	ns, err := a.cfg.Sandboxes.Create(selfTestPod, "self-test", false)
	if err == nil {
		_, err = a.cfg.Network.Attach(selfTestPod, ns.Net)
	}
	if left := errors.Join(a.cfg.Sandboxes.Remove(selfTestPod), a.cfg.Network.Detach(selfTestPod)); left != nil && err == nil {
		a.log.Warn("cannot remove the network of the self-test", "error", left)
	}
	if err != nil {
		return fmt.Errorf("a test pod gets no network: %w", err)
	}
	return nil
}
