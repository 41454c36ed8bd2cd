package scripts

import (
	"github.com/rogpeppe/go-internal/testscript"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

// target sets how a node does as the target of moves. With "crash", the image app:1 fails on it.
func (w *scriptWorld) target(_ *testscript.TestScript, _ bool, args []string) {
	var copying fake.Copying
	var pods fake.Behavior
	switch args[1] {
	case "ok":
	case "full":
		copying.Trouble = "no space left on device"
	case "crash":
		pods = images["app:crash"]
		pods.NotReady = true
	default:
		copying.Hold = object.MovePhase(args[1])
	}
	n := w.c.Node(args[0])
	n.Behave("app:1", pods)
	n.SetCopying(copying)
}
