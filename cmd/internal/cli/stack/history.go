package stack

import (
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/cmd/internal/view"
)

// HistoryCmd is `berth history`.
type HistoryCmd struct {
	cli.JSONFlag
	Stack string `complete:"stack" placeholder:"NAME" help:"Name of the stack. Default: the stack of the configuration."`
	ReleaseFlags
}

// stackHistory is a stack with its revisions, newest first.
type stackHistory struct {
	stack     string
	revisions []*object.Revision
	client    *client.Client
}

// historyOf reads the revisions of a stack; default: that of the configuration.
func historyOf(s *cli.Session, named string) (stackHistory, error) {
	stack, err := stackName(s, named)
	if err != nil {
		return stackHistory{}, err
	}
	cl, err := s.Connect()
	if err != nil {
		return stackHistory{}, err
	}
	return readHistory(s, cl, stack)
}

func readHistory(s *cli.Session, cl *client.Client, stack string) (stackHistory, error) {
	return listHistory(s, cl, client.ListOptions{Stack: stack})
}

func listHistory(s *cli.Session, cl *client.Client, o client.ListOptions) (stackHistory, error) {
	stack := o.Stack
	all, err := client.List[*object.Revision](s.Ctx, cl, object.KindRevision, o)
	if err != nil {
		return stackHistory{}, err
	}
	if len(all) == 0 {
		e := &object.Error{Code: object.CodeNotFound, Message: "the stack " + stack + " has no revision", Hint: "berth apply creates the first."}
		if lookup.IsLimited(s, cl) {
			e.Message, e.Hint = e.Message+" that you may see", "Your grants limit what you see: berth auth whoami"
		}
		return stackHistory{}, e
	}
	slices.SortFunc(all, func(a, b *object.Revision) int { return b.Spec.Number - a.Spec.Number })
	return stackHistory{stack, all, cl}, nil
}

// Run lists the revisions, and how accurate their plans were.
func (c *HistoryCmd) Run(s *cli.Session) error {
	switch all, err := c.selected(s, c.Stack, !c.JSON); {
	case err != nil:
		return err
	case all != nil && c.JSON:
		return s.JSON(all.Entries)
	case all != nil:
		return view.Releases(s.Stdout, all.Entries, s.Style(s.Stdout))
	}
	past, err := historyOf(s, c.Stack)
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(past.revisions)
	}
	defer past.noteMissingBuilds(s)
	return view.History(s.Stdout, past.revisions, s.Style(s.Stdout))
}

// release returns the newest revision that is not a revert, and the newer ones, which revert it.
func (p stackHistory) release() (release *object.Revision, reverts []*object.Revision) {
	i := max(0, slices.IndexFunc(p.revisions, func(r *object.Revision) bool { return r.Spec.Cause != object.CauseRevert }))
	return p.revisions[i], p.revisions[:i]
}

// releaseOf returns the newest release of a stack if it or its revert changes an object, and
// otherwise nil.
func releaseOf(s *cli.Session, cl *client.Client, stack string, ref object.Ref) (*object.Revision, error) {
	if stack == "" {
		return nil, nil
	}
	rows, err := listHistory(s, cl, client.ListOptions{Stack: stack, Rows: true})
	if err != nil {
		return nil, ignoreUnreadable(err)
	}
	release, reverts := rows.release()
	if !slices.ContainsFunc(rows.revisions[:len(reverts)+1], func(r *object.Revision) bool { return changeOf(r, ref) != nil }) {
		return nil, nil
	}
	return release, nil
}

// ignoreUnreadable returns nil if the error says that an object does not exist or may not be read.
func ignoreUnreadable(err error) error {
	if object.IsCode(err, object.CodeNotFound) || object.IsCode(err, object.CodeForbidden) {
		return nil
	}
	return err
}

// changeOf returns what a revision does to an object, or nil.
func changeOf(r *object.Revision, ref object.Ref) *object.RevisionChange {
	if i := slices.IndexFunc(r.Spec.Changes, func(c object.RevisionChange) bool { return c.Ref == ref }); i >= 0 {
		return &r.Spec.Changes[i]
	}
	return nil
}

// appliedAs returns the address of a revision in the form in which the masters answer an apply.
func appliedAs(r *object.Revision) object.Applied {
	return object.Applied{Index: r.Created, Stack: r.Spec.Stack, Number: r.Spec.Number, Revision: r.Ref()}
}
