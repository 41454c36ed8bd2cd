package api

import (
	"context"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// Evaluation evaluates the HCL that one request leads to, within one budget. It is safe for concurrent use.
type Evaluation interface {
	plan.Previewer
	// CheckType and Expand are those of plan.Types.
	CheckType(*object.ResourceType) object.Diagnostics
	Expand(*object.ResourceType, *object.Instance) (plan.Expansion, object.Diagnostics)
	// The next two methods are those of Policies.
	CheckPolicy(*object.Policy) object.Diagnostics
	Judge(policies []*object.Policy, p *object.Plan, author string) ([]object.PolicyVerdict, error)
	// Err returns the limit that the request has reached, or nil. From then on all evaluations fail.
	Err() error
}

type evaluationKey struct{}

// lazyEvaluation is begun when it is needed, which most requests do not.
type lazyEvaluation struct {
	once sync.Once
	ctx  context.Context
	is   Evaluation
}

// withEvaluation returns the context for a request, and a function that returns the limit that its
// evaluation has reached. That is the cause of whatever else has failed then.
func (s *Server) withEvaluation(ctx context.Context) (context.Context, func() error) {
	lazy := &lazyEvaluation{ctx: ctx}
	return context.WithValue(ctx, evaluationKey{}, lazy), func() error {
		if lazy.is == nil {
			return nil
		}
		return lazy.is.Err()
	}
}

// evaluation returns the evaluation of a request. Config.Evaluate is set.
func (s *Server) evaluation(ctx context.Context) Evaluation {
	lazy, ok := ctx.Value(evaluationKey{}).(*lazyEvaluation)
	if !ok {
		return s.Evaluate(ctx)
	}
	lazy.once.Do(func() { lazy.is = s.Evaluate(lazy.ctx) })
	return lazy.is
}

// types returns what evaluates resource types for a request, or nil if there can be none.
func (s *Server) types(ctx context.Context) plan.Types {
	if s.Evaluate == nil || s.Types == nil {
		return s.Types
	}
	return requestTypes{s: s, ctx: ctx}
}

// requestTypes is the plan.Types of one request.
type requestTypes struct {
	s   *Server
	ctx context.Context
}

func (r requestTypes) Check(t *object.ResourceType) object.Diagnostics {
	return r.s.evaluation(r.ctx).CheckType(t)
}

func (r requestTypes) Expand(t *object.ResourceType, in *object.Instance) (plan.Expansion, object.Diagnostics) {
	return r.s.evaluation(r.ctx).Expand(t, in)
}

func (r requestTypes) Preview(t *object.ResourceType, in *object.Instance) (plan.Expansion, object.Diagnostics) {
	return r.s.evaluation(r.ctx).Preview(t, in)
}

func (r requestTypes) Variables(t *object.ResourceType) (map[string]plan.Variable, error) {
	return r.s.Types.Variables(t)
}

// checkPolicy returns the mistakes in a policy's source.
func (s *Server) checkPolicy(ctx context.Context, p *object.Policy) object.Diagnostics {
	if s.Evaluate == nil {
		return s.Policies.Check(p)
	}
	return s.evaluation(ctx).CheckPolicy(p)
}

// violations returns the rules of policies that a plan of the author violates.
func (s *Server) violations(ctx context.Context, all []*object.Policy, p *object.Plan, author string) ([]object.PolicyVerdict, error) {
	if s.Evaluate == nil {
		return s.Policies.Judge(all, p, author), nil
	}
	return s.evaluation(ctx).Judge(all, p, author)
}
