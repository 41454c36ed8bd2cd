package api

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

type planRequest struct {
	ContentType string `header:"Content-Type" hidden:"true"`
	Accept      string `header:"Accept" hidden:"true"`
	RawBody     []byte
}

// planAnswer is an object.Plan or a plan.Question.
type planAnswer struct {
	ContentType string `header:"Content-Type"`
	Body        []byte
}

// describePlans describes POST /v1/plans.
func describePlans(s *Server) huma.Operation {
	o := takesPlan[plan.Request](s, op("POST", "/v1/plans", "Plan what a configuration declares, an operation, a rollback or a restore: changes, forecast and seal", "plans"))
	o.Responses = answers(schemaBuilder{s.doc.OpenAPI().Components.Schemas}.of(reflect.TypeFor[object.Plan]()))
	return o
}

// postPlans returns the finished plan for a request. Everything in it comes from one snapshot.
func (s *Server) postPlans(ctx context.Context, in *planRequest) (*planAnswer, error) {
	if err := s.Cluster.Barrier(ctx); err != nil {
		return nil, err
	}
	r, plans := s.reader(ctx), s.planning(ctx)
	req, err := s.readRequest(in, plans.Unchanged(r))
	in.RawBody = nil // a forecast takes its time
	if err != nil {
		return nil, err
	}
	if err := req.CheckCluster(s.Keys.Cluster()); err != nil {
		return nil, err
	}
	sent, binary := req.Copy(), slices.ContainsFunc(strings.Split(in.Accept, ","), isBinary)
	plans.Limits = s.applyLimits(binary)
	p, question, err := plans.Make(ctx, r, req)
	if err != nil {
		return nil, err
	}
	if p == nil {
		return jsonAnswer(question)
	}
	if !binary {
		return jsonAnswer(p)
	}
	body, err := plan.EncodeAnswer(p, sent, s.Each)
	return &planAnswer{object.PlanMediaType, body}, err
}

// readRequest reads a request in either of its forms.
func (s *Server) readRequest(in *planRequest, unchanged func(string, object.Ref, []byte) object.Object) (*plan.Request, error) {
	if !isBinary(in.ContentType) {
		req := new(plan.Request)
		return req, decode(in.RawBody, req)
	}
	return readPlan(in.ContentType, in.RawBody, s.Each, func(b []byte, each object.Each) (*plan.Request, error) {
		return plan.Decode(b, each, unchanged)
	})
}

func jsonAnswer(v any) (*planAnswer, error) {
	body, err := json.Marshal(v)
	return &planAnswer{"application/json", append(body, '\n')}, err
}

// comparePath ends the path of a POST that only reads.
const comparePath = "/compare"

type compareInput struct {
	place
	Stale   bool `query:"stale" doc:"Answer with what this master knows, which may be behind."`
	RawBody []byte
}

// postCompare returns the current objects of a stack and those that its configuration refers to. Of
// objects that the client already has in the same form it returns only the version.
func (s *Server) postCompare(ctx context.Context, in *compareInput) (*pageAnswer, error) {
	var req object.StackRequest
	if err := decode(in.RawBody, &req); err != nil {
		return nil, err
	}
	r := s.reader(ctx)
	same, rest, err := s.planning(ctx).Compare(r, in.Name, req.Claims)
	if err != nil {
		return nil, err
	}
	versions, err := json.Marshal(same)
	if err != nil {
		return nil, err
	}
	return newPage(func(out *items) error {
		fmt.Fprintf(out, `{"index":%d,"same":%s,"objects":[`, r.State.Index(), versions)
		for _, o := range rest {
			if err := out.add(r.Present(o)); err != nil {
				return err
			}
		}
		_, err := out.WriteString("]}\n")
		return err
	}), nil
}
