package evaluator

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// Limits are the budget of one request.
type Limits struct {
	Time    time.Duration // of processor time, besides timePerItem
	Memory  object.Bytes  // of a child, besides memoryPerChange
	Objects int           // that all instances make together
	Size    object.Bytes  // of these objects as JSON
}

// What a large request needs in addition, so that its cost may grow linearly.
const (
	timePerItem     = time.Millisecond // for each evaluation of an instance, and each change that policies see
	memoryPerChange = 32 << 10
)

// LimitsFor returns the budget of a master that accepts plans of a size: a request may expand to as much
// as it could have sent.
func LimitsFor(planLimit object.Bytes) Limits {
	return Limits{
		Time:    max(3*time.Second, time.Duration(planLimit>>20)*3*time.Second/64),
		Memory:  max(512<<20, 8*planLimit),
		Objects: int(planLimit >> 10),
		Size:    planLimit,
	}
}

// Request evaluates for one request of a client. After it has reached a limit, all evaluations fail at
// once, and Err returns the reason. It is safe for concurrent use.
type Request struct {
	pool *Pool
	ctx  context.Context
	fail context.CancelCauseFunc

	mu    sync.Mutex
	left  time.Duration
	made  map[object.Ref]amount // by instance: each counts once, however often it is evaluated
	total amount
}

type amount struct {
	objects int
	size    int64
}

// Begin returns the evaluation for a request. It ends with the context.
func (p *Pool) Begin(ctx context.Context) *Request {
	r := &Request{pool: p, left: p.limits.Time, made: map[object.Ref]amount{}}
	r.ctx, r.fail = context.WithCancelCause(ctx)
	context.AfterFunc(r.ctx, func() {
		r.mu.Lock()
		defer r.mu.Unlock()
		p.held.Add(-r.total.size)
	})
	return r
}

// Err returns why evaluations fail, or nil.
func (r *Request) Err() error { return context.Cause(r.ctx) }

// CheckType returns the mistakes in a type's module.
func (r *Request) CheckType(t *object.ResourceType) object.Diagnostics {
	return r.evaluate(&call{Do: checkType, Type: t}, t.Ref(), 1).Diagnostics
}

// Expand returns what a type makes for an instance.
func (r *Request) Expand(t *object.ResourceType, in *object.Instance) (plan.Expansion, object.Diagnostics) {
	x := r.evaluate(&call{Do: expand, Type: t, Instance: packed(in)}, in.Ref(), 1)
	return x.expansion(), x.Diagnostics
}

// Preview is Expand for an instance with stand-ins for its secrets.
func (r *Request) Preview(t *object.ResourceType, in *object.Instance) (plan.Expansion, object.Diagnostics) {
	x := r.evaluate(&call{Do: preview, Type: t, Instance: packed(in)}, in.Ref(), 1)
	return x.expansion(), x.Diagnostics
}

// CheckPolicy returns the mistakes in a policy's source.
func (r *Request) CheckPolicy(p *object.Policy) object.Diagnostics {
	return r.evaluate(&call{Do: checkPolicy, Policies: []*object.Policy{p}}, p.Ref(), 1).Diagnostics
}

// Judge returns the rules that a plan violates, or an error if they could not be evaluated.
func (r *Request) Judge(policies []*object.Policy, p *object.Plan, author string) ([]object.PolicyVerdict, error) {
	if len(policies) == 0 {
		return nil, nil
	}
	x := r.evaluate(&call{Do: judge, Policies: policies, Plan: p, Author: author}, object.Ref{}, len(p.Changes))
	return x.Verdicts, r.Err()
}

// evaluate returns the reply to a call. After a failure, the reply has it as its diagnostic.
func (r *Request) evaluate(q *call, about object.Ref, items int) reply {
	x, err := r.send(q, about, items)
	if err != nil {
		r.fail(r.explain(err, q, about))
		return reply{Diagnostics: object.Diagnostics{{Severity: object.SeverityError, Summary: "Not evaluated", Detail: r.Err().Error()}}}
	}
	return x
}

func (r *Request) send(q *call, about object.Ref, items int) (x reply, err error) {
	if r.ctx.Err() != nil {
		return x, r.Err()
	}
	c, err := r.pool.take(r.ctx)
	if err != nil {
		return x, err
	}
	defer func() { r.pool.put(c) }()
	limits := r.pool.limits
	r.mu.Lock()
	r.left += time.Duration(items) * timePerItem
	q.Time, q.Memory, q.Objects = r.left, limits.Memory+object.Bytes(items)*memoryPerChange, limits.Objects
	r.mu.Unlock()
	line, err := c.exchange(r.ctx, q, int64(limits.Size))
	if err != nil {
		c = nil
		return x, err
	}
	if err := json.Unmarshal(line, &x); err != nil {
		return x, err
	}
	if x.Memory > mostKept {
		_ = c.end() // it was killed
		c = nil
	}
	return x, r.spend(about, x.Took, amount{len(x.Objects), int64(len(line))})
}

var (
	errTime    = errors.New("out of time")
	errObjects = errors.New("too many objects")
	errBusy    = errors.New("too much at once")
)

// spend subtracts the cost of a call from the budget.
func (r *Request) spend(about object.Ref, took time.Duration, made amount) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.ctx.Err() != nil {
		return r.Err() // what it held has been released
	}
	limits, was := r.pool.limits, r.made[about]
	more := amount{max(made.objects-was.objects, 0), max(made.size-was.size, 0)}
	r.made[about] = amount{was.objects + more.objects, was.size + more.size}
	r.total = amount{r.total.objects + more.objects, r.total.size + more.size}
	r.left -= took
	held := r.pool.held.Add(more.size)
	switch {
	case r.total.objects > limits.Objects:
		return errObjects
	case r.total.size > int64(limits.Size):
		return errLongReply
	case r.left < 0:
		return errTime
	case held > 2*int64(limits.Size) && r.total.size > 1<<20: // small requests are served meanwhile
		return errBusy
	}
	return nil
}

// explain returns the error of a failed call for the client.
func (r *Request) explain(err error, q *call, about object.Ref) error {
	limits, code := r.pool.limits, 0
	if exit := new(exec.ExitError); errors.As(err, &exit) {
		code = exit.ExitCode()
	}
	what := "the resource types of this request"
	if q.Do == judge || q.Do == checkPolicy {
		what = "the policies"
	}
	e := &object.Error{Code: object.CodeTooLarge, Ref: about,
		Hint: "Look for a count, a for_each or a for expression that is larger than intended. Otherwise split the stack, or start the masters with a larger --plan-limit."}
	switch {
	case r.ctx.Err() != nil:
		return cmp.Or(r.Err(), err)
	case errors.Is(err, errObjects):
		e.Message = fmt.Sprintf("%s make more than the limit of %d objects", what, limits.Objects)
	case errors.Is(err, errLongReply):
		e.Message = fmt.Sprintf("%s make more than the limit of %s", what, limits.Size)
	case errors.Is(err, errTime), code == exitTime:
		e.Message = fmt.Sprintf("evaluating %s takes more than the limit of %s of processor time", what, limits.Time)
	case code == exitMemory:
		e.Message = fmt.Sprintf("evaluating %s needs more than the limit of %s of memory", what, q.Memory.Human())
	case errors.Is(err, errBusy):
		return &object.Error{Code: object.CodeUnavailable, Message: "the masters are expanding too many large requests at once", Hint: "Try again."}
	case code != 0: // the runtime or the kernel has ended it
		e.Message = fmt.Sprintf("the process that evaluates %s has ended, probably because it ran out of memory", what)
	default:
		return object.Errorf(object.CodeInternal, about, "cannot evaluate %s: %w", what, err)
	}
	return e
}
