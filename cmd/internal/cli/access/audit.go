package access

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// AuditCmd is `berth audit`.
type AuditCmd struct {
	cli.JSONFlag
	Since     moment `placeholder:"TIME" help:"Show only entries since this time, such as 1d, 2h30m, 2026-01-02 or \"2026-01-02 15:04\" (UTC). Default: 1d, or everything before --until."`
	Until     moment `placeholder:"TIME" help:"Show only entries before this time, in the same formats as --since."`
	Who       string `placeholder:"NAME" help:"Show only entries of this user, token, login or machine, named as in berth history."`
	Object    string `complete:"object" placeholder:"OBJECT" help:"Show only entries about this object or stack, given as NAME, KIND/NAME or KIND/NAMESPACE/NAME."`
	Namespace string `short:"n" complete:"namespace" placeholder:"NAME" help:"Show only entries about objects in this namespace. Default: all namespaces."`
	Action    string `placeholder:"ACTION" help:"Show only entries with this action, such as apply, exec, delete or \"token create\"."`
	Refused   bool   `help:"Show only requests that were refused."`
	Limit     int    `placeholder:"N" help:"Show only the newest N entries. Default: 1000 in a table, otherwise all."`
	Table     bool   `group:"output" help:"Print a table even if the output is not a terminal."`
	Stale     bool   `help:"Read from any single master, which works without a quorum."`
}

// tableRows is the largest number of entries in a table, unless --limit is given.
const tableRows = 1000

// auditSince is how far back entries go without --since.
const auditSince = 24 * time.Hour

// Run prints a table on a terminal, and otherwise one JSON object a line.
func (c *AuditCmd) Run(s *cli.Session) error {
	o := client.AuditOptions{Stale: c.Stale, AuditQuery: object.AuditQuery{
		Since: c.Since.Time, Until: c.Until.Time, Who: c.Who, Namespace: c.Namespace, Action: c.Action, Refused: c.Refused, Limit: c.Limit,
	}}
	var err error
	if o.Object, err = object.ParseAuditObject(c.Object); err != nil {
		return err
	}
	if o.Since.IsZero() && o.Until.IsZero() {
		o.Since = time.Now().Add(-auditSince)
	}
	if c.Limit < 0 {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("--limit is %d, and must be positive", c.Limit)}
	}
	table := !c.JSON && (c.Table || cli.IsTerminal(s.Stdout))
	if table && o.Limit == 0 {
		o.Limit = tableRows
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	var rows []*object.AuditEntry
	found := 0
	end, err := cl.Audit(s.Ctx, o, func(e *object.AuditEntry) error {
		found++
		if table {
			rows = append(rows, e)
			return nil
		}
		return display.JSONLine(s.Stdout, e)
	})
	if err != nil {
		return err
	}
	if len(rows) > 0 {
		if err := view.Audit(s.Stdout, rows, s.Style(s.Stdout)); err != nil {
			return err
		}
	}
	switch {
	case found == 0 && end.Complete && o.Since.IsZero():
		fmt.Fprintln(s.Stderr, "There are no such entries.")
	case found == 0 && end.Complete:
		fmt.Fprintf(s.Stderr, "There are no such entries since %s. --since 30d searches further back.\n", o.Since.UTC().Format("2006-01-02 15:04 MST"))
	case table && c.Limit == 0 && found == tableRows:
		fmt.Fprintf(s.Stderr, "These are the newest %d entries; --limit shows more.\n", tableRows)
	}
	var away []string
	for _, g := range end.Gaps {
		if g.Away {
			away = append(away, g.Master+": "+g.Reason)
			continue
		}
		fmt.Fprintf(s.Stderr, "Master %s: %s.\n", g.Master, g.Reason)
	}
	if len(away) > 0 {
		return &object.Error{Code: object.CodeUnavailable, Message: "entries of these masters are missing: " + strings.Join(away, "; "), Hint: "Try again when they are back: each master keeps the entries of its own requests."}
	}
	return nil
}

// moment is a time on the command line: a date, or a duration before now.
type moment struct{ time.Time }

// UnmarshalText implements encoding.TextUnmarshaler.
func (m *moment) UnmarshalText(b []byte) error {
	text := string(b)
	for _, layout := range []string{time.RFC3339Nano, time.DateOnly, "2006-01-02 15:04", "2006-01-02T15:04", time.DateTime, "2006-01-02T15:04:05"} {
		if t, err := time.Parse(layout, text); err == nil {
			m.Time = t
			return nil
		}
	}
	var ago object.Duration
	if err := ago.UnmarshalText(b); err != nil || ago < 0 {
		return fmt.Errorf("%q is neither a time such as 2026-01-02 or \"2026-01-02 15:04\" nor a duration before now, such as 1d or 2h30m", text)
	}
	m.Time = time.Now().Add(-ago.D())
	return nil
}
