package workload

import (
	"context"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/logs"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// mentionTime limits how long a command without --replaced waits for the list of replaced pods.
const mentionTime = 3 * time.Second

// history returns a reader that prints to the session. The lines of an access log get no prefix, so that they stay JSON.
func (c *LogsCmd) history(s *cli.Session, cl *client.Client, of object.Ref, o client.LogOptions) *logs.History {
	h := &logs.History{Client: cl, Of: of, Selector: c.Selector, Options: o}
	h.Note = func(source, text string) { fmt.Fprintf(s.Stderr, "%s: %s\n", source, text) }
	h.Line = func(source string, line logs.Line) {
		prefix := ""
		if of.Kind != object.KindPod && of.Kind != object.KindIngress {
			prefix = display.OneLine(source) + " | "
		}
		if c.Timestamps {
			prefix += line.Time.Format(time.RFC3339Nano) + " "
		}
		fmt.Fprintf(display.Raw(s.Stdout), "%s%s", prefix, logLine(s, line.Text))
	}
	return h
}

func (c *LogsCmd) printAccessLog(s *cli.Session, h *logs.History) error {
	if c.Container != "" || c.Previous {
		return &object.Error{Code: object.CodeInvalid, Ref: h.Of, Message: "has no containers", Hint: "Leave out --container and --previous to read its access log."}
	}
	err := h.Read(s.Ctx)
	if c.Follow && (err == nil || object.IsCode(err, object.CodeUnavailable)) {
		err = h.Follow(s.Ctx)
	}
	return lookup.WithNames(s, h.Client, h.Of, err)
}

// mentionReplaced names the flag if it would find more.
func mentionReplaced(s *cli.Session, h *logs.History) {
	if h.Of.Namespace == "" {
		return
	}
	ctx, cancel := context.WithTimeout(s.Ctx, mentionTime)
	defer cancel()
	list, _ := h.ReplacedPods(ctx) // older masters have none
	switch {
	case len(list.Items) > 0:
		fmt.Fprintf(s.Stderr, "The logs of %s are not shown. To include them, use --replaced.\n", phrase.Plural(len(list.Items), "replaced pod"))
	case ctx.Err() != nil && s.Ctx.Err() == nil:
		fmt.Fprintln(s.Stderr, "The logs of replaced pods are not shown. To include them, use --replaced.")
	}
}
