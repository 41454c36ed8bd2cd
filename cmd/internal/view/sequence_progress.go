package view

import (
	"cmp"
	"fmt"
	"io"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/progress"
)

// SequenceProgress prints a line whenever one of several stacks that roll side by side takes a step.
type SequenceProgress struct {
	*display.Printer
	stacks, width int
	shown         map[string]string // the last line of each stack
	rolled        map[string]bool
}

// NewSequenceProgress prints the heading of the progress of some revisions.
func NewSequenceProgress(w io.Writer, all []object.Applied, o display.Options) *SequenceProgress {
	p := &SequenceProgress{Printer: display.NewPrinter(w, o), stacks: len(all), shown: map[string]string{}, rolled: map[string]bool{}}
	for _, a := range all {
		p.width = max(p.width, display.Cells(a.Stack))
	}
	p.Line()
	p.Line(fmt.Sprintf("Rolling out %d stacks. To see the pods of one, run: berth rollout status --stack NAME", len(all)))
	p.Line()
	return p
}

// Update shows a revision that has not failed, unless it waits for its turn or is unchanged.
func (p *SequenceProgress) Update(rev *object.Revision) {
	stack, st := rev.Spec.Stack, &rev.Status
	text := fmt.Sprintf("wave %d of %d", max(1, st.Wave), max(1, rev.Spec.Waves))
	switch rests := !st.Rolled.IsZero() || st.Phase.Final(); {
	case rests && !p.rolled[stack]:
		p.rolled[stack] = true
		text = fmt.Sprintf("rolled out (%d of %d)", len(p.rolled), p.stacks)
	case rests, st.Wave == 0 && st.Wait == "":
		return
	case st.Message != "":
		text += ", " + display.OneLine(st.Message)
	case p.rolled[stack]:
		text += ", deleting"
	}
	p.show(stack, text)
}

// Failed shows the object that has failed one or more revisions, if there is one, because the revert may take long.
func (p *SequenceProgress) Failed(revisions []*object.Revision) {
	rev := progress.Cause(revisions)
	if st := &rev.Status; !st.Object.IsZero() {
		p.show(rev.Spec.Stack, display.OneLine(fmt.Sprintf("%s failed: %s", st.Object, cmp.Or(st.Message, st.Reason))))
	}
}

func (p *SequenceProgress) show(stack, text string) {
	if p.shown[stack] != text {
		p.shown[stack] = text
		p.Line("  ", display.Pad(stack, p.width), "  ", text)
	}
}
