package planview

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// The digest shows this many commits, and this many columns of a subject or a file name.
const (
	digestCommits = 3
	subjectWidth  = 64
	fileWidth     = 40
)

// shortCommit abbreviates the commit of a source.
func shortCommit(commit string) string {
	if commit == "" {
		return "no commit"
	}
	return phrase.Cut(commit, 7)
}

func commitLine(c object.GitCommit) string {
	return strings.TrimSpace(shortCommit(c.ID) + " " + display.Abridge(c.Subject, subjectWidth))
}

// transition returns the two commits of a change, and the number of those between them.
func transition(c *object.SourceChange, subject string) string {
	to := commitLine(object.GitCommit{ID: c.To, Subject: subject})
	if c.From == "" {
		return to
	}
	from := shortCommit(c.From)
	if strings.HasSuffix(c.From, "-dirty") {
		from += " (with uncommitted files)"
	}
	counts := fmt.Sprintf("%s -> %s, adds %s", from, shortCommit(c.To), phrase.Plural(c.AddedCount, "commit"))
	switch {
	case !c.Compared:
		return from + " (not in this checkout) -> " + to
	case c.RemovedCount > 0:
		return fmt.Sprintf("%s and removes %d", counts, c.RemovedCount)
	case from == shortCommit(c.To):
		return to + " (no new commit)"
	}
	return counts
}

// sourceTopics returns the source of all stacks of a plan for its digest.
func sourceTopics(plan *object.Plan) []topic {
	var transitions, added, removed, files, reasons []string
	unlisted := 0
	for i := range plan.SourceChanges {
		c := &plan.SourceChanges[i]
		text := transition(c, plan.Source.Subject)
		if plan.Several() {
			text = c.Stack + ": " + text
		}
		if plan.Source.Partial {
			text += ", only for the targets"
		}
		if c.Reason != "" {
			reasons = []string{c.Reason}
		}
		transitions = append(transitions, text)
		added = addCommits(added, c.Added)
		removed = addCommits(removed, c.Removed)
		files = append(files, c.Uncommitted...)
		unlisted += c.UncommittedCount - len(c.Uncommitted)
	}
	if len(transitions) == 0 && plan.Source.Commit != "" && plan.Cause != "destroy" {
		transitions = []string{commitLine(object.GitCommit{ID: plan.Source.Commit, Subject: plan.Source.Subject})}
	}
	slices.Sort(files)
	return []topic{
		{"Source", display.Bold, transitions},
		{"Removes", display.Red.Bold(), firstCommits(removed)},
		{"Adds", display.Bold, firstCommits(added)},
		{"Files", display.Yellow.Bold(), uncommittedFiles(slices.Compact(files), unlisted)},
		{"Reason", display.Bold, reasons},
	}
}

// addCommits adds the commits that a list lacks, until it has one more than the digest shows.
func addCommits(lines []string, commits []object.GitCommit) []string {
	for _, c := range commits {
		if line := commitLine(c); len(lines) <= digestCommits && !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return lines
}

// firstCommits cuts such a list. The line of the source has the number of the commits.
func firstCommits(lines []string) []string {
	if len(lines) > digestCommits {
		lines = lines[:digestCommits]
		lines[digestCommits-1] += " (and others)"
	}
	return lines
}

// fileName quotes a name that could be taken for several.
func fileName(name string) string {
	if strings.ContainsAny(name, " ,\"\t\n") {
		return strconv.Quote(name)
	}
	return display.OneLine(name)
}

func uncommittedFiles(files []string, unlisted int) []string {
	const most = 5
	if len(files) == 0 {
		return nil
	}
	var names []string
	for _, file := range files[:min(len(files), most)] {
		names = append(names, display.Shorten(fileName(file), fileWidth))
	}
	if len(files) > most {
		names = append(names, "…")
	}
	return []string{fmt.Sprintf("%d not committed: %s", len(files)+unlisted, strings.Join(names, ", "))}
}

// sourceChanges prints the commits and files of each stack, as far as the plan has them.
func (p *printer) sourceChanges(plan *object.Plan) {
	more := func(count, listed int, noun string) {
		if count > listed {
			p.Line("    … and ", phrase.Plural(count-listed, "more "+noun))
		}
	}
	commits := func(symbol string, list []object.GitCommit, count int) {
		for _, c := range list {
			p.Line(p.lead(2, symbol), " ", display.OneLine(shortCommit(c.ID)+" "+c.Subject))
		}
		more(count, len(list), "commit")
	}
	for _, c := range plan.SourceChanges {
		if c.AddedCount+c.RemovedCount+c.UncommittedCount == 0 {
			continue
		}
		p.Line()
		p.Line(p.Paint(display.Bold, "Changes to the source of "+c.Stack+":"))
		commits("-", c.Removed, c.RemovedCount)
		commits("+", c.Added, c.AddedCount)
		for _, file := range c.Uncommitted {
			p.Line(p.lead(2, "~"), " ", fileName(file), " (not committed)")
		}
		more(c.UncommittedCount, len(c.Uncommitted), "file")
	}
}
