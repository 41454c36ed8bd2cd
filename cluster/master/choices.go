package master

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/scheduler"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// Chooser asks the programs that pods name as their scheduler.
type Chooser interface {
	// Choose returns the name of the node that a scheduler has chosen for a pod among those that fit;
	// "" if the pod is to wait. It returns an error if the scheduler has not answered when ctx ends,
	// or has answered with one.
	Choose(ctx context.Context, scheduler object.Ref, pod *object.Pod, fits []*object.Node) (node string, err error)
}

// Times of the questions to schedulers.
const (
	answerTime  = 10 * time.Second          // for one answer; a program that has ended may have taken the question along
	silenceTime = time.Minute               // without an answer, until waiting pods say so
	firstRetry  = time.Second               // until a scheduler is asked again about a pod; it doubles
	lastRetry   = 5 * time.Minute           // at most
	plannedTime = 2 * time.Second           // for one answer in a forecast
	plannedSum  = 10 * time.Second          // for all answers in a forecast
	stampForm   = "2006-01-02 15:04:05 UTC" // of times in the status of pods
)

// choices has the questions to the schedulers that pods name, and their answers. A scheduler is asked
// about one pod at a time, so that it sees where the one before has gone. The leader loop uses it;
// only answers come from other goroutines. A new leader asks again.
type choices struct {
	chooser Chooser
	ctx     context.Context // of the leadership
	wake    func()          // has the leader loop run another round

	v    *state.Snapshot // of the present round
	now  time.Time
	next time.Time // when a round is due without any event; zero: never

	pods       map[podKey]*question
	schedulers map[object.Ref]*asked

	mu      sync.Mutex
	answers []reply
}

// podKey is one incarnation of a pod.
type podKey struct {
	ref     object.Ref
	created uint64
}

// question is a waiting pod whose scheduler has been asked about it.
type question struct {
	fits     []string // the nodes that fitted then
	node     string
	err      error
	answered bool // node and err are new
	silent   bool // it has not answered in time
	failures int
	again    time.Time // when it may be asked again
	seen     time.Time // the last round in which the pod waited
}

// asked is a scheduler that has been asked.
type asked struct {
	busy  bool      // with a question
	since time.Time // the first question since its last answer; zero: it has answered
}

type reply struct {
	pod       podKey
	scheduler object.Ref
	node      string
	err       error
	silent    bool // it has not answered in time
}

func newChoices(c Chooser, wake func()) *choices {
	return &choices{chooser: c, ctx: context.Background(), wake: wake, pods: map[podKey]*question{}, schedulers: map[object.Ref]*asked{}}
}

// begin starts a round of the scheduler.
func (x *choices) begin(v *state.Snapshot, now time.Time) {
	x.v, x.now, x.next = v, now, time.Time{}
	x.mu.Lock()
	answers := x.answers
	x.answers = nil
	x.mu.Unlock()
	for _, a := range answers {
		s := x.schedulers[a.scheduler]
		if s.busy = false; !a.silent {
			s.since = time.Time{}
		}
		if q := x.pods[a.pod]; q != nil {
			q.node, q.err, q.silent, q.answered = a.node, a.err, a.silent, true
		}
	}
}

// end forgets the pods that no longer wait.
func (x *choices) end() {
	for key, q := range x.pods {
		if q.seen.Before(x.now) {
			delete(x.pods, key)
		}
	}
	x.v = nil
}

// due reports whether a round of the scheduler has to ask again, or has new answers.
func (x *choices) due(now time.Time) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return len(x.answers) > 0 || !x.next.IsZero() && !now.Before(x.next)
}

// wakeAt has a round run at a time, if none is due before.
func (x *choices) wakeAt(t time.Time) {
	if x.next.IsZero() || t.Before(x.next) {
		x.next = t
	}
}

// choose answers a question of the scheduler with what the pod's own scheduler has answered, or asks
// that.
func (x *choices) choose(ask scheduler.Question) scheduler.Choice {
	key := podKey{ask.Pod.Ref(), ask.Pod.Created}
	q := x.pods[key]
	if q == nil {
		q = &question{}
		x.pods[key] = q
	}
	q.seen = x.now
	s := x.schedulers[ask.Scheduler]
	if s == nil {
		s = &asked{}
		x.schedulers[ask.Scheduler] = s
	}
	if q.answered {
		why := x.refuse(ask, q)
		if why == "" {
			return scheduler.Choice{Node: q.node} // the answer is kept, because the round may be postponed
		}
		q.answered = false
		q.again = x.now.Add(min(firstRetry<<min(q.failures, 20), lastRetry))
		if q.silent { // a question costs nothing until the program is there again
			q.again = x.now.Add(firstRetry)
		} else {
			q.failures++
		}
		x.wakeAt(q.again)
		return scheduler.Choice{Why: why}
	}
	if x.now.Before(q.again) {
		x.wakeAt(q.again)
		return scheduler.Choice{}
	}
	if s.busy {
		return scheduler.Choice{Why: x.silence(ask.Scheduler, s)}
	}
	if why := x.missing(ask.Scheduler); why != "" {
		q.again = x.now.Add(firstRetry)
		x.wakeAt(q.again)
		return scheduler.Choice{Why: why}
	}
	fits := ask.Fits()
	q.fits = q.fits[:0]
	for _, n := range fits {
		q.fits = append(q.fits, n.Name)
	}
	if s.busy = true; s.since.IsZero() {
		s.since = x.now
	}
	ctx := x.ctx
	go func() {
		ctx, cancel := context.WithTimeout(ctx, answerTime)
		defer cancel()
		node, err := x.chooser.Choose(ctx, ask.Scheduler, ask.Pod, fits)
		x.mu.Lock()
		x.answers = append(x.answers, reply{key, ask.Scheduler, node, err, err != nil && ctx.Err() != nil})
		x.mu.Unlock()
		x.wake()
	}()
	return scheduler.Choice{Why: x.silence(ask.Scheduler, s)}
}

// refuse returns why a pod cannot follow the answer of its scheduler; "" if it can.
func (x *choices) refuse(ask scheduler.Question, q *question) string {
	if q.silent {
		if why := x.silence(ask.Scheduler, x.schedulers[ask.Scheduler]); why != "" {
			return why
		}
		return fmt.Sprintf("%s, which chooses its node, did not answer within %s", ask.Scheduler, object.Duration(answerTime))
	}
	if q.err != nil {
		return fmt.Sprintf("%s, which chooses its node, failed: %v", ask.Scheduler, q.err)
	}
	if q.node == "" {
		return fmt.Sprintf("%s chose none of the %d nodes that fit", ask.Scheduler, len(q.fits))
	}
	why := ask.Rejects(q.node)
	switch {
	case why == "":
		return ""
	case slices.Contains(q.fits, q.node):
		return fmt.Sprintf("%s chose %s, which no longer fits: %s", ask.Scheduler, q.node, why)
	}
	return fmt.Sprintf("%s chose %q, which is none of the nodes that fit: %s", ask.Scheduler, q.node, why)
}

// silence returns since when a scheduler has not answered; "" if that is not long ago.
func (x *choices) silence(ref object.Ref, s *asked) string {
	if s.since.IsZero() {
		return ""
	}
	if told := s.since.Add(silenceTime); x.now.Before(told) {
		x.wakeAt(told)
		return ""
	}
	return fmt.Sprintf("%s, which chooses its node, has not answered since %s", ref, s.since.UTC().Format(stampForm))
}

// missing returns why a scheduler cannot answer; "" if it can.
func (x *choices) missing(ref object.Ref) string {
	o, ok := x.v.Get(ref)
	if !ok {
		return fmt.Sprintf("%s, which is to choose its node, does not exist", ref)
	}
	if t := object.TemplateOf(o); t != nil && !t.Identity {
		return fmt.Sprintf("%s, which is to choose its node, has no identity = true in its pod block, so it cannot be asked", ref)
	}
	return ""
}

// chooseForPlan returns a function that asks the schedulers of the pods of a forecast, within a limited
// time.
func (m *Master) chooseForPlan(ctx context.Context, v *state.Snapshot) planner.Choose {
	left := plannedSum
	return func(by object.Ref, pod *object.Pod, fits []*object.Node) (string, error) {
		if _, runs := v.Get(by); !runs {
			return "", errors.New("it does not run yet")
		}
		if left <= 0 {
			return "", fmt.Errorf("it was asked about other pods for %s, and a plan waits no longer", object.Duration(plannedSum))
		}
		wait := min(left, plannedTime)
		began := time.Now()
		defer func() { left -= time.Since(began) }()
		ctx, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		node, err := m.config.Chooser.Choose(ctx, by, pod, fits)
		if err != nil && ctx.Err() != nil {
			return "", fmt.Errorf("it did not answer within %s", object.Duration(plannedTime))
		}
		return node, err
	}
}

// workChooser asks programs by the work queue, which a master has while it leads.
type workChooser struct{ m *Master }

// Choose implements Chooser.
func (c workChooser) Choose(ctx context.Context, scheduler object.Ref, pod *object.Pod, fits []*object.Node) (string, error) {
	q := c.m.workQueue()
	if q == nil {
		return "", &object.Error{Code: object.CodeNoLeader, Message: "only the leading master can ask it"}
	}
	x := q.Ask(scheduler.String(), pod, fits)
	select {
	case r := <-x.Answer:
		if r.Error != "" {
			return "", errors.New(firstLine(r.Error))
		}
		return firstLine(r.Node), nil
	case <-ctx.Done():
		q.Withdraw(x)
		return "", ctx.Err()
	}
}

// firstLine returns the first line of a program's text, of a long one its beginning: texts of pods and
// events stay short.
func firstLine(s string) string {
	const most = 200
	line, _, more := strings.Cut(s, "\n")
	if len(line) > most {
		line, more = strings.ToValidUTF8(line[:most], ""), true
	}
	if more {
		line += "…"
	}
	return line
}
