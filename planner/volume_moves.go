package planner

import (
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/forecast"
)

// chooseMoves adds the moves of volumes to the operation of a plan.
func chooseMoves(v *state.Snapshot, p *object.Plan) error {
	o := *p.Operation
	invalid := func(message string) error { return &object.Error{Code: object.CodeInvalid, Message: message} }
	switch o.Moves = nil; {
	case o.Name != object.OperationMove && (o.To != "" || o.Class != ""):
		return invalid("only the move of a volume has a target node or class")
	case o.Name != object.OperationDrain && o.MoveVolumes:
		return invalid("only a drain can be asked to move volumes")
	case o.Name == object.OperationMove && (len(o.On) != 1 || o.On[0].Kind != object.KindVolume):
		return invalid("a move names exactly one volume")
	case o.Name == object.OperationMove:
		moves, e := forecast.MovesOfVolume(v, o.On[0], o.To, o.Class)
		if e != nil {
			return e
		}
		o.Moves = moves
	case o.MoveVolumes:
		var warnings object.Diagnostics
		o.Moves, warnings = forecast.MovesOfDrain(v, o.On)
		p.Warnings = append(p.Warnings, warnings...)
	}
	for i := range o.Moves {
		if x, _ := state.Find[*object.PersistentVolume](v, o.Moves[i].Volume); x.Spec.Source.Imported {
			p.Warnings = append(p.Warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Imported directory stays behind",
				Detail: fmt.Sprintf("%s gets a copy of %s:%s. Berth does not delete that directory, and no pod will update it any more.", x.Ref(), x.Spec.Node, x.Spec.Source.Path)})
		}
	}
	p.Operation = &o
	return nil
}

// ofMoves finds planned moves whose targets have changed.
func (s staleness) ofMoves() *object.Error {
	if moves := s.p.Operation.Moves; len(moves) > 0 {
		if why := forecast.UnfitMove(s.v, moves); why != "" {
			return &object.Error{Code: object.CodeStale, Message: why, Hint: "Plan again."}
		}
	}
	return nil
}

// checkClass returns the class that an object gets whose configuration declares another one than it has.
// Only a move changes the class of data. volumes are those that the declaration stands for.
func (d *differ) checkClass(x *plan.Object, path, declared, current string, volumes []*object.PersistentVolume) string {
	var unmoved []string
	left, want := false, object.ClassName(declared)
	for _, y := range volumes {
		if y.Spec.Of.Kind.PerNode() || y.Spec.Node == "" {
			d.fail(x, path, "Volume of another class", fmt.Sprintf("%s has the class %s, and cannot move to another: %s. Declare a new volume under another name.", y.Ref().Address(), object.ClassName(y.Spec.Class), d.v.Immovable(y)))
			return current
		}
		if object.ClassName(y.Spec.Class) != want {
			unmoved = append(unmoved, object.MoveCommand(y.Ref())+" --class "+want)
			left = left || y.Spec.LeftClass == want || y.Spec.Move.Switched() && object.ClassName(y.Spec.Move.From.Class) == want
		}
	}
	switch {
	case len(unmoved) == 0:
		return declared
	case left || d.isReturn():
		d.warn(x, "Volume has moved to another class", fmt.Sprintf("The configuration names the class %s for %s, but the data has moved to the class %s and stays there. Name that class, or move the data back: %s",
			want, x.Address, object.ClassName(current), unmoved[0]))
	default:
		d.fail(x, path, "Volume of another class", fmt.Sprintf("An apply does not change the class of volumes, and %s has the class %s. Move the data first, and then plan again:\n\n%s",
			x.Address, object.ClassName(current), strings.Join(unmoved, "\n")))
	}
	return current
}

// ownVolumes returns the volumes with a label that the pods of a set have.
func (d *differ) ownVolumes(set object.Ref, as string) (out []*object.PersistentVolume) {
	for x := range d.v.VolumesOf(set) {
		if x.Spec.As == as && !x.Destroyed() {
			out = append(out, x)
		}
	}
	return out
}
