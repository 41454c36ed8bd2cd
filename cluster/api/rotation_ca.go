package api

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// rotatingCA is the rotation of the CA.
type rotatingCA struct{ s *Server }

var caPhases = []object.RotationPhase{pki.Stable: object.RotationNone, pki.Distribute: object.RotationDistribute, pki.Switch: object.RotationSwitch, pki.Retire: object.RotationRetire}

func (rotatingCA) name() string { return object.RotateCA }

func (x rotatingCA) stage() object.RotationStage {
	at := x.s.CA.Stage()
	return object.RotationStage{Generation: at.Generation, Phase: caPhases[at.Phase], Keys: at.Pin}
}

func (x rotatingCA) export() ([]byte, error) { return x.s.CA.KeyPEM() }

func (x rotatingCA) merge(exported []byte) error {
	if err := x.s.CA.Merge(exported); err != nil {
		return object.Errorf(object.CodeInternal, object.Ref{}, "master %s cannot take over the CA: %w", x.s.Name, err)
	}
	return x.s.followCA()
}

func (x rotatingCA) step(ctx context.Context, from object.RotationStage, req object.RotationRequest) (bool, error) {
	s, who := x.s, identityOf(ctx)
	if err := who.RequirePermanent("rotate the CA"); err != nil {
		return false, err
	}
	if err := s.followCA(); err != nil { // it may have failed after the last step
		return false, err
	}
	blocks := func(h object.RotationHolder) bool { return h.Renewing || !req.Force }
	if from.Phase == object.RotationSwitch && slices.ContainsFunc(s.holdersOfOldCA(who, from.Generation+1), blocks) {
		return false, nil
	}
	if err := s.CA.Advance(pki.Stage{Generation: from.Generation, Phase: pki.Phase(slices.Index(caPhases, from.Phase)), Pin: from.Keys}); err != nil {
		return false, object.Errorf(object.CodeInternal, object.Ref{}, "master %s cannot store the CA: %w", s.Name, err)
	}
	return true, s.followCA()
}

func (x rotatingCA) describe(ctx context.Context, r *object.Rotation) {
	r.CA = new(x.s.caInfo())
	if r.Target == r.Stage.Generation {
		return // the old CA is retired already
	}
	if r.Stage.Phase != object.RotationRetire {
		r.Holders = x.s.holdersOfOldCA(identityOf(ctx), r.Target)
	}
	if r.Stage.Phase != object.RotationSwitch {
		r.Holders = slices.DeleteFunc(r.Holders, func(h object.RotationHolder) bool { return h.Renewing })
	}
	for t := range state.All[*object.Token](x.s.Cluster.Snapshot(), object.KindToken) {
		if t.CreatedAt.Before(r.CA.Rotated) && t.Spec.Uses != caller.Spent && x.s.Now().Before(t.Spec.Expires) {
			r.Tokens = append(r.Tokens, t.Name)
		}
	}
}

func (s *Server) caInfo() object.CAInfo {
	info := object.CAInfo{Pin: s.CA.Hash(), Expires: s.CA.Expires().UTC(), Rotating: s.CA.Stage().Phase != pki.Stable}
	info.FormerPin, info.Rotated = s.CA.Former()
	return info
}

func (s *Server) getCA(context.Context, *noInput) (*answer[object.CAInfo], error) {
	return &answer[object.CAInfo]{Body: s.caInfo()}, nil
}

// reported is the last report of a node to this master. The record of a new certificate does not
// show that the node has stored it, but a report that was sent with it does.
type reported struct {
	at        time.Time
	serial    string
	format    int
	temporary bool
	trust     int
}

// noteTrust records the credentials of a node's report, and returns the value of ReportAnswer.Trust.
func (s *Server) noteTrust(who caller.Identity, r *object.Report) int {
	s.reports.Store(who.Name, reported{at: s.Now(), serial: who.Session.Serial, format: who.Format, temporary: who.Temporary(), trust: r.Trust})
	if version := s.CA.TrustVersion(); version > 1 {
		return version
	}
	return 0
}

// holdersOfOldCA returns the nodes and users that have not moved to the CA of a generation.
func (s *Server) holdersOfOldCA(sender caller.Identity, generation int) []object.RotationHolder {
	v := s.Cluster.Snapshot()
	moved := func(serial string) bool {
		r, ok := state.Find[*object.Certificate](v, caller.CertificateRef(serial))
		return ok && r.Spec.Generation >= generation
	}
	var out []object.RotationHolder
	for n := range state.All[*object.Node](v, object.KindNode) {
		stored, seen := s.reports.Load(n.Name)
		last, _ := stored.(reported)
		h := object.RotationHolder{Name: n.Name, Role: object.RoleNode}
		switch {
		case n.Status.Condition == "" || moved(last.serial) && last.trust >= s.CA.TrustVersion():
			continue
		case n.Status.Condition != object.NodeReady && s.Now().Sub(last.at) > 2*s.Heartbeat:
			h.Why = "has been offline since " + brief.Time(n.Status.Since)
		case seen && last.format < object.RotationFormat:
			h.Why = "runs an older release, which cannot follow a rotation"
		case last.temporary:
			h.Why = "has joined with temporary credentials, which are not renewed"
		default:
			h.Why, h.Renewing = "is renewing its certificate and those of its pods", true
		}
		out = append(out, h)
	}
	if !moved(sender.Session.Serial) {
		out = append(out, object.RotationHolder{Name: sender.Name, Role: sender.Role, Renewing: true,
			Why: "runs this rotation with a certificate of the old CA; log in again if its files cannot be replaced"})
	}
	out = append(out, usersOfOldCA(v, generation, sender.Session.Serial, s.Now())...)
	slices.SortStableFunc(out, func(a, b object.RotationHolder) int {
		return cmp.Or(cmp.Compare(a.Role, b.Role), cmp.Compare(a.Name, b.Name))
	})
	return out
}

// usersOfOldCA returns the holders of the users' valid certificates from before a generation that
// have not been renewed, except for one serial number.
func usersOfOldCA(v *state.Snapshot, generation int, except string, now time.Time) (out []object.RotationHolder) {
	replaced := map[string]bool{except: true}
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		replaced[r.Spec.Renews] = true
	}
	for r := range state.All[*object.Certificate](v, object.KindCertificate) {
		x := &r.Spec
		if x.Role == object.RoleNode || x.Role == object.RoleMaster || strings.HasPrefix(r.Name, object.CertificatesOf) ||
			x.Generation >= generation || replaced[r.Name] || !x.Revoked.IsZero() || !now.Before(x.Expires) || caller.LoginEnded(v, x) {
			continue
		}
		why := "has to run any command of a current berth to renew the certificate " + r.Name[:min(12, len(r.Name))]
		if x.Login != "" {
			why = "has a temporary login until " + brief.Time(x.Expires)
		}
		out = append(out, object.RotationHolder{Name: x.Holder, Role: x.Role, Why: why})
	}
	return out
}
