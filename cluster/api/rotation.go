package api

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// The CA and the keyring are rotated in the same way. Each master stores its stage together with its
// keys, outside of Raft, so that no restore of the state can turn it back. The leader takes a step
// only when all masters are at its own stage, and then sends them the result. Masters are therefore at
// most one step apart, whatever fails, and any leader can continue.

// rotating is what can be rotated.
type rotating interface {
	name() string // in paths
	stage() object.RotationStage
	export() ([]byte, error)
	// merge takes over another master's export if that is at a later stage.
	merge(exported []byte) error
	// step takes the step that follows a stage that all masters have reached. It returns false if the
	// step has to wait.
	step(ctx context.Context, from object.RotationStage, req object.RotationRequest) (bool, error)
	// describe adds what is particular to this rotation.
	describe(ctx context.Context, r *object.Rotation)
}

// rotationRoutes adds the routes of both rotations.
func (s *Server) rotationRoutes() {
	typed(s, op("GET", "/v1/ca", "The pin and the expiry of the CA", "identity"), access{roles: everyone, users: true, whole: true}, s.getCA)
	for _, x := range []rotating{rotatingCA{s}, rotatingKeyring{s}} {
		path := "/v1/rotations/" + x.name()
		typed(s, op("GET", path, "The rotation that is in progress, or else the next one, and what depends on the old key", "identity"),
			access{roles: onlyAdmin, leader: needLeader, whole: true},
			func(ctx context.Context, _ *noInput) (*answer[object.Rotation], error) {
				return s.describeRotation(ctx, x)
			})
		typed(s, op("POST", path, "Begin or continue a rotation, as far as that is safe", "identity"),
			access{roles: onlyAdmin, leader: needLeader, whole: true},
			withBody(func(ctx context.Context, req object.RotationRequest) (*answer[object.Rotation], error) {
				if err := s.rotate(ctx, x, req); err != nil {
					return nil, err
				}
				return s.describeRotation(ctx, x)
			}))
		typed(s, op("PUT", path, "Exchange the state of a rotation, between masters", "identity"),
			access{roles: onlyMaster, early: true, whole: true, direct: true},
			withBody(func(_ context.Context, in keyExchange) (*answer[keyExchange], error) { return answerExchange(x, in) }))
	}
}

// mayRotate returns an error unless all masters know rotations.
func (s *Server) mayRotate() error {
	if s.Cluster.Format() >= object.RotationFormat {
		return nil
	}
	e := object.Errorf(object.CodeInvalid, object.Ref{}, "this rotation is new in format %d, and the masters have agreed on format %d", object.RotationFormat, s.Cluster.Format())
	e.Hint = "Nothing was changed. Upgrade all masters first; see berth master list."
	return e
}

func (s *Server) describeRotation(ctx context.Context, x rotating) (*answer[object.Rotation], error) {
	if err := s.mayRotate(); err != nil {
		return nil, err
	}
	own := x.stage()
	r := object.Rotation{Stage: own}
	for _, peer := range s.exchangeWithAll(ctx, x, nil) {
		if peer.err != nil {
			r.Unreachable = append(r.Unreachable, peer.name)
			continue
		}
		order := peer.Stage.Compare(own)
		if r.Unfinished = r.Unfinished || order != 0; order > 0 {
			r.Stage = peer.Stage
		}
	}
	if r.Target = r.Stage.Generation + 1; r.Stage.Phase != object.RotationNone {
		r.Unfinished = true
	} else if r.Unfinished {
		r.Target--
	}
	x.describe(ctx, &r)
	return &answer[object.Rotation]{Body: r}, nil
}

// rotate takes steps until the request's target is reached or a step has to wait.
func (s *Server) rotate(ctx context.Context, x rotating, req object.RotationRequest) error {
	if err := s.mayRotate(); err != nil {
		return err
	}
	s.rotations.Lock()
	defer s.rotations.Unlock()
	for {
		at, err := s.agree(ctx, x)
		switch {
		case err != nil:
			return err
		case req.Target < 1 || req.Target > at.Generation+1:
			e := object.Errorf(object.CodeInvalid, object.Ref{}, "target: the next generation is %d, not %d", at.Generation+1, req.Target)
			e.Hint = "Use the target that GET /v1/rotations/" + x.name() + " returns."
			return e
		case req.Target <= at.Generation:
			return nil
		}
		if err := s.Cluster.Barrier(ctx); err != nil { // the step depends on the state, and on who the masters are
			return err
		}
		if taken, err := x.step(ctx, at, req); err != nil || !taken {
			return err
		}
		s.recordStep(ctx, x)
	}
}

// recordStep writes the log line and the event for the stage that a rotation has reached.
func (s *Server) recordStep(ctx context.Context, x rotating) {
	at, who := x.stage(), identityOf(ctx)
	s.Log.Info("a rotation has taken a step", "of", x.name(), "generation", at.Generation, "phase", at.Phase, "by", who.Name)
	e := object.EventSpec{Level: "info", Source: "master/" + s.Name}
	switch at.Phase {
	case object.RotationDistribute:
		e.Reason, e.Message = "rotation_started", fmt.Sprintf("%s started rotation %d", who.Name, at.Generation+1)
	case object.RotationNone:
		e.Reason, e.Message = "rotation_finished", fmt.Sprintf("%s finished rotation %d", who.Name, at.Generation)
	default:
		return
	}
	_, err := s.committer(ctx).Propose(ctx, who.Author(), e.Message, func(v *state.Snapshot, c *object.Changeset) error {
		if at.Phase == object.RotationNone {
			backUpNewKeys(v, c)
		}
		e.Last = c.Time
		state.Tell(v, c, object.Ref{Kind: "cluster", Name: x.name()}, e)
		return nil
	})
	if err != nil {
		s.Log.Warn("cannot record the event of a rotation", "error", err)
	}
}

// agree brings all masters to the latest stage that any of them has reached, and returns it.
func (s *Server) agree(ctx context.Context, x rotating) (object.RotationStage, error) {
	for range 3 { // the second round passes on what the first has collected
		at := x.stage()
		keys, err := x.export()
		if err != nil {
			return at, err
		}
		agreed := true
		for _, peer := range s.exchangeWithAll(ctx, x, keys) {
			if peer.err != nil {
				e := object.Errorf(object.CodeUnavailable, object.Ref{}, "master %s did not accept the keys: %w", peer.name, peer.err)
				e.Hint = "A rotation needs all masters. Start that one, or remove it with berth master remove, and run the command again."
				return at, e
			}
			if err := x.merge(peer.Keys); err != nil {
				return at, err
			}
			agreed = agreed && peer.Stage == at
		}
		if agreed && x.stage() == at {
			return at, nil
		}
	}
	return object.RotationStage{}, &object.Error{Code: object.CodeUnavailable, Message: "another master is rotating the same keys", Hint: "Run the command again."}
}

// keyExchange is what masters send each other. A request without keys only asks for the stage.
type keyExchange struct {
	Stage object.RotationStage `json:"stage,omitzero"` // in responses
	Keys  []byte               `json:"keys,omitempty"`
}

func answerExchange(x rotating, in keyExchange) (_ *answer[keyExchange], err error) {
	var out keyExchange
	if len(in.Keys) > 0 {
		if err := x.merge(in.Keys); err != nil {
			return nil, err
		}
		if out.Keys, err = x.export(); err != nil {
			return nil, err
		}
	}
	out.Stage = x.stage()
	return &answer[keyExchange]{Body: out}, nil
}

// exchanged is the response of one master.
type exchanged struct {
	keyExchange
	name string
	err  error
}

// exchangeWithAll sends keys to all other masters, and returns their responses ordered by name.
func (s *Server) exchangeWithAll(ctx context.Context, x rotating, keys []byte) []exchanged {
	others := slices.DeleteFunc(slices.Clone(s.Cluster.Masters()), func(m object.Master) bool { return m.Name == s.Name })
	out := make([]exchanged, len(others))
	var calls sync.WaitGroup
	for i, m := range others {
		out[i].name = m.Name
		calls.Go(func() { out[i].keyExchange, out[i].err = s.exchange(ctx, x, m, keys) })
	}
	calls.Wait()
	return out
}

func (s *Server) exchange(ctx context.Context, x rotating, m object.Master, keys []byte) (out keyExchange, err error) {
	request, err := json.Marshal(keyExchange{Keys: keys})
	if err != nil {
		return out, err
	}
	response, err := s.callMaster(ctx, m, http.MethodPut, "/v1/rotations/"+x.name(), request)
	if err != nil {
		return out, err
	}
	err = json.Unmarshal(response, &out)
	return out, err
}

// callMaster sends an idempotent request with keys to another master, and returns the response.
func (s *Server) callMaster(ctx context.Context, m object.Master, method, path string, body []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, keysTime)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, method, "https://"+m.API+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Content-Type", "application/json")
	r.Header["Idempotency-Key"] = nil // is not sent, but lets the transport retry if an idle connection was closed
	resp, err := s.transport(object.RoleMaster, m.Name).RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	response, err := io.ReadAll(io.LimitReader(resp.Body, smallBody))
	if err == nil && resp.StatusCode >= 300 {
		err = fmt.Errorf("%s %s", resp.Status, strings.TrimSpace(string(response)))
	}
	return response, err
}
