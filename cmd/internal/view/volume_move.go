package view

import (
	"io"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// MoveState returns how far the current or last move of a volume has come.
func MoveState(x *object.PersistentVolume) string {
	m := x.Spec.Move
	switch m.Phase {
	case object.MoveDone:
		text := "moved to " + m.Destination()
		if m.Pause > 0 {
			text += ", with a pause of " + phrase.Duration(m.Pause.D())
		}
		if m.Message != "" {
			text += "; " + m.Message
		}
		return text
	case object.MoveFailed:
		return "not moved to " + m.Destination() + ", and its data stays on " + m.From.Node + ": " + m.Message
	case object.MoveReturning:
		return "returning to its old data on " + m.From.Node + ": " + m.Message
	}
	text := "moving to " + m.Destination() + ": "
	switch c := x.Status.Copy; {
	case m.Message != "":
		return text + m.Message
	case m.Phase == object.MoveCopying && c != nil && c.Progress != nil:
		return text + "copying, " + c.Progress.String()
	case m.Phase == object.MoveStopping:
		return text + "stopping its pods"
	case m.Phase == object.MoveFinishing:
		return text + "copying the last changes, and verifying the copy"
	case m.Phase == object.MoveStarting:
		return text + "starting its pods on the copy"
	}
	return text + string(m.Phase)
}

// MoveProgress prints the state of a volume's move as one line.
func MoveProgress(w io.Writer, volume object.Ref, state string, o display.Options) error {
	p := display.NewPrinter(w, o)
	p.Line(volume.Namespace, "/", volume.Name, ": ", state)
	return p.Err()
}
