package planning

import (
	"fmt"
	"io"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
)

// checkSeal refuses a plan that these masters have not made exactly so, or that has expired.
func (s *Service) checkSeal(p *object.Plan) error {
	if p.Seal == "" {
		return &object.Error{Code: object.CodeInvalid, Message: "the plan has not been sealed by the masters", Hint: "Plan first (POST /v1/plans), then apply the returned plan."}
	}
	if own := s.Keys.Cluster(); p.Cluster != own {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "the plan was made for cluster %s, but this is cluster %s", brief.Quote(p.Cluster), own)
		e.Hint = "Check the selected cluster, or plan again here."
		return e
	}
	holds, err := s.Keys.Verify(s.sealed(p), p.Seal)
	if err != nil {
		return err
	}
	if !holds {
		return &object.Error{Code: object.CodeInvalid, Message: "the plan does not match the masters' seal: it has been edited or damaged", Hint: "Plan again; to change what a plan does, change the configuration."}
	}
	return checkExpiry(p, s.Now())
}

// sealed returns a function that writes what the seal of a plan covers.
func (s *Service) sealed(p *object.Plan) func(io.Writer) error {
	return func(w io.Writer) error { return p.WriteSealing(w, s.Each) }
}

// setExpiry sets until when a plan can be applied.
func setExpiry(p *object.Plan, now time.Time) error {
	switch {
	case p.Lifetime < 0 || p.Lifetime > object.MaxPlanLifetime:
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("a plan cannot be kept for %s", p.Lifetime), Hint: fmt.Sprintf("Keep it for at most %s.", object.MaxPlanLifetime)}
	case p.Lifetime == 0:
		p.Lifetime = object.PlanLifetime
	}
	p.Expires = now.Add(p.Lifetime.D())
	return nil
}

// checkExpiry refuses a plan that has expired.
func checkExpiry(p *object.Plan, now time.Time) error {
	if p.Expires.IsZero() || now.Before(p.Expires) {
		return nil
	}
	e := object.Errorf(object.CodeStale, object.Ref{}, "the plan expired at %s: it was made at %s, to be applied within %s", p.Expires.UTC().Format(time.RFC3339), p.Time.UTC().Format(time.RFC3339), p.Lifetime)
	e.Hint = "Plan again; --expire says for how long a saved plan can be applied."
	return e
}
