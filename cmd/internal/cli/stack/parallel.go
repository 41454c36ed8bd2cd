package stack

import (
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view"
)

// ParallelismFlag lets the stacks of one plan roll out side by side. A saved plan contains it.
type ParallelismFlag struct {
	Parallelism *int `placeholder:"N" group:"environments" help:"If the plan changes several stacks, roll out up to this many at a time, each after those that it depends on. Default: 1."`
}

// parallelism returns the value for plan.Options. It is 0 for the default, which older masters accept.
func (f ParallelismFlag) parallelism() (int, error) {
	switch {
	case f.Parallelism == nil || *f.Parallelism == 1:
		return 0, nil
	case *f.Parallelism < 1:
		return 0, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("--parallelism cannot be %d", *f.Parallelism), Hint: "Give the number of stacks that may roll out at a time: 1 or more."}
	}
	return *f.Parallelism, nil
}

// showSideBySide shows the progress of all revisions of a sequence, until they have ended or one has failed. It returns
// a revision that is paused, or nil, and adds those that have ended to ended.
func (t tracker) showSideBySide(all []object.Applied, ended map[object.Ref]*object.Revision) (paused *object.Revision, err error) {
	wanted := map[object.Ref]bool{}
	for _, a := range all {
		wanted[a.Revision] = true
	}
	mirror := client.Mirror{Keep: func(o object.Object) bool { return wanted[o.Ref()] }}
	progress := view.NewSequenceProgress(t.out, all, t.s.Style(t.out))
	watch := client.WatchOptions{Kinds: []object.Kind{object.KindRevision}, Rows: true}
	var failed []*object.Revision
	err = t.client.WatchUntil(t.ctx, watch, &mirror, func(events []object.WatchEvent) (bool, error) {
		for _, e := range events {
			rev, ok := e.Object.Object.(*object.Revision)
			if !ok || !wanted[e.Ref] {
				continue
			}
			if rev.Status.Phase.Final() {
				ended[e.Ref] = rev
			}
			switch rev.Status.Phase {
			case object.RevisionPaused:
				paused = rev
			case object.RevisionReverting, object.RevisionReverted, object.RevisionFailed:
				failed = append(failed, rev)
			default:
				progress.Update(rev)
			}
		}
		return len(ended) >= len(mirror.Objects) || failed != nil || paused != nil, progress.Err()
	})
	if err != nil {
		return nil, t.stopped(all[0], err)
	} else if failed != nil {
		progress.Failed(failed)
		fmt.Fprint(t.out, awaitsReverts)
		return nil, nil
	}
	return paused, nil
}
