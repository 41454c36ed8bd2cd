package planview

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// MaxMarkdown is the largest output of Markdown, in bytes: a comment on a pull request can have 64
// KiB, and the text around the plan needs some of it.
const MaxMarkdown = 60_000

// Size limits for parts of a comment, so that every part has room.
const (
	maxWarningText  = 8_000
	maxForecastText = 16_000
)

// Markdown prints a plan for a comment on a pull request: the summary, errors and warnings, the
// forecast, and the changes, the most dangerous first. It counts the changes that do not fit.
func Markdown(w io.Writer, plan *object.Plan, full bool) error {
	f := &plan.Forecast
	var out bytes.Buffer
	if plan.Operation != nil {
		fmt.Fprintf(&out, "### %s\n\n", prose(phrase.OperationTitle(plan.Operation)))
	} else if plan.Several() || plan.Release.Environment != "" || len(plan.Unchanged) > 1 && plan.Empty() {
		fmt.Fprintf(&out, "### %s\n\n", prose(stacksTitle(plan)))
	} else {
		fmt.Fprintf(&out, "### Plan of %s, revision %d\n\n", code(plan.Stack), plan.Base+1)
	}
	fmt.Fprintf(&out, "**%s**\n", sentence(plan))
	to := destinationOf(plan)
	prepare := func(p *printer) {
		p.Options = ForReaders(p.Options, full)
		p.source, p.lowest, p.qualify = sourceOf(plan), f.Lowest, to.qualify
	}
	fmt.Fprintf(&out, "\n%s\n", to.sentence(code))
	for _, x := range memberships(plan) {
		fmt.Fprintf(&out, "\n%s\n", x.sentence(code))
	}
	if text := parallelism(plan); text != "" {
		fmt.Fprintf(&out, "\n%s\n", text)
	}
	if len(plan.Changes) > 0 {
		section(&out, "Summary", firstLines(rendered(func(p *printer) { prepare(p); p.digest(plan, findings(plan)) }), maxWarningText/2), true)
	}
	if text := rendered(func(p *printer) { prepare(p); p.asDiff = true; p.sourceChanges(plan) }); text != "" {
		fencedSection(&out, "Commits and files", "diff", firstLines(text, maxWarningText/2), false)
	}
	if plan.Several() {
		section(&out, "Stacks", firstLines(rendered(func(p *printer) { p.stacks(plan) }), maxWarningText), true)
	}
	if n := len(plan.Unchanged); n > 0 {
		section(&out, phrase.Plural(n, "unchanged stack"), firstLines(rendered(func(p *printer) { p.Line(display.Wrap(strings.Join(plan.Unchanged, ", "), p.Width)) }), maxWarningText), false)
	}
	if l := plan.Lack(); l.Expected {
		fmt.Fprintf(&out, "\n%s\n", prose(l.Text))
	}
	findingsSection(&out, findings(plan), maxWarningText)
	if len(plan.Drift) > 0 {
		section(&out, "Changed outside of the stack", firstLines(rendered(func(p *printer) { prepare(p); p.drift(plan) }), maxWarningText), true)
	}
	switch {
	case plan.Operation != nil:
		section(&out, "Forecast", firstLines(rendered(func(p *printer) { p.qualify = to.qualify; p.operation(plan) }), maxForecastText), true)
	case f.Outcome != "" && len(plan.Changes) > 0:
		section(&out, "Forecast", firstLines(rendered(func(p *printer) { prepare(p); p.forecast(plan) }), maxForecastText), full || f.Outcome != "healthy")
	}
	if hasVerdicts(plan) && !bytes.Contains(out.Bytes(), []byte("\n"+lossSentence(plan.Loss))) { // the forecast is too long
		section(&out, "Verdicts", firstLines(rendered(func(p *printer) { p.loss(plan) }), maxWarningText), true)
	}
	if lines := assumedPods(plan); len(lines) > 0 && !containsWords(out.String(), lines[len(lines)-1]) { // the forecast is too long
		section(&out, "Autoscaling", firstLines(rendered(func(p *printer) { p.qualify = to.qualify; p.autoscaled(f.Autoscaled) }), maxWarningText), true)
	}
	if len(plan.Uploads) > 0 {
		section(&out, "Builds", firstLines(strings.TrimPrefix(rendered(func(p *printer) { p.uploads(plan) }), "\n"), maxWarningText), full)
	}
	if slices.ContainsFunc(plan.Images, func(x object.PinnedImage) bool { return x.Promoted }) {
		section(&out, "Images", firstLines(strings.TrimPrefix(rendered(func(p *printer) { p.images(plan) }), "\n"), maxWarningText), true)
	}
	if len(plan.OutputChanges) > 0 && !plan.Several() {
		outputsSection(&out, "Outputs", plan.OutputChanges)
	}
	if plan.Several() {
		for _, part := range plan.Parts() {
			if len(part.OutputChanges) > 0 {
				outputsSection(&out, "Outputs of "+part.Stack, part.OutputChanges)
			}
		}
	}
	uses := rendered(func(p *printer) {
		for _, part := range plan.Parts() {
			p.uses(part)
		}
	})
	if uses != "" {
		section(&out, "Outputs read from other stacks", firstLines(strings.TrimPrefix(uses, "\n"), maxWarningText), false)
	}
	worstFirst(&out, plan.Changes, "`berth show FILE` has the whole plan.", prepare)
	if note := rendered(func(p *printer) { prepare(p); p.foldNote(plan) }); note != "" {
		fmt.Fprintf(&out, "\n%s\n", strings.TrimSpace(note))
	}
	_, err := out.WriteTo(w)
	return err
}

// containsWords reports whether a text has a sentence, wherever its lines break.
func containsWords(text, sentence string) bool {
	return strings.Contains(strings.Join(strings.Fields(text), " "), strings.Join(strings.Fields(sentence), " "))
}

// worstFirst adds the changes that fit, and counts the others.
func worstFirst(out *bytes.Buffer, changes []object.PlannedChange, whole string, prepare func(*printer)) {
	order := arrange(changes, map[string]object.Ref{})
	slices.SortStableFunc(order, func(a, b listed) int { return gravity(a.PlannedChange) - gravity(b.PlannedChange) })
	const around = 500 // the lines of the section and the sentences about omitted changes
	room := MaxMarkdown - out.Len() - around
	var text strings.Builder
	shown, qualify := 0, len(namespacesOf(changes)) > 1
	for i := range order {
		block := rendered(func(p *printer) { p.qualify, p.asDiff = qualify, true; prepare(p); p.listed(&order[i]) })
		if next := i + 1; next == len(order) || !order[next].brief || order[next].first {
			block += "\n"
		}
		if text.Len()+len(block) > room {
			break
		}
		text.WriteString(block)
		shown++
	}
	if shown > 0 {
		fencedSection(out, phrase.Plural(shown, "change"), "diff", text.String(), false)
	}
	if left := len(order) - shown; left > 0 {
		fmt.Fprintf(out, "\n**%s more not shown here; the most dangerous come first.** %s\n", phrase.Plural(left, "change"), whole)
	}
}

// sentence returns the summary of a plan.
func sentence(plan *object.Plan) string {
	switch {
	case hasVerdicts(plan):
		return lossSentence(plan.Loss)
	case plan.Operation != nil:
		return pods(&plan.Forecast)
	case plan.Empty() && plan.Restore != nil:
		return nothingToRestore
	case plan.Empty():
		return nothingToDo(plan)
	}
	return Summary(plan, display.Options{})
}

// section adds a section of plain text that can be folded.
func section(out *bytes.Buffer, title, text string, open bool) {
	fencedSection(out, title, "text", text, open)
}

// outputsSection adds the changes of outputs as a folded diff.
func outputsSection(out *bytes.Buffer, title string, changes map[string]object.OutputChange) {
	text := rendered(func(p *printer) { p.asDiff = true; p.outputs(changes) })
	fencedSection(out, title, "diff", firstLines(text, maxWarningText), false)
}

// fencedSection adds a code block that can be folded. Its fence is longer than any in the text, so
// that no value in a plan can end it.
func fencedSection(out *bytes.Buffer, title, language, text string, open bool) {
	fence := strings.Repeat("`", max(2, backticks(text))+1)
	tag := "<details>"
	if open {
		tag = "<details open>"
	}
	fmt.Fprintf(out, "\n%s<summary>%s</summary>\n\n%s%s\n%s\n%s\n\n</details>\n", tag, html.EscapeString(display.OneLine(title)), fence, language, strings.Trim(text, "\n"), fence)
}

// backticks returns the length of the longest run of backticks.
func backticks(text string) int {
	longest, run := 0, 0
	for _, r := range text {
		if r != '`' {
			run = 0
			continue
		}
		run++
		longest = max(longest, run)
	}
	return longest
}

// code returns a text as a code span of Markdown.
func code(s string) string {
	s = display.OneLine(s)
	n := backticks(s)
	if n == 0 {
		return "`" + s + "`"
	}
	fence := strings.Repeat("`", n+1)
	return fence + " " + s + " " + fence
}

// prose escapes a text, so that it contains no Markdown or HTML.
func prose(s string) string {
	return strings.NewReplacer(`\`, `\\`, "`", "\\`", "*", `\*`, "[", `\[`, "]", `\]`, "|", `\|`, "~", `\~`, "<", "&lt;", ">", "&gt;", "&", "&amp;").Replace(display.OneLine(s))
}

// rendered returns the output of a printer without colours.
func rendered(write func(*printer)) string {
	var b strings.Builder
	write(newPrinter(&b, display.Options{}))
	return strings.TrimLeft(b.String(), "\n")
}

// firstLines returns the lines that fit into a size, and how many were omitted.
func firstLines(text string, size int) string {
	if len(text) <= size {
		return text
	}
	cut := strings.LastIndexByte(text[:size], '\n') + 1
	if cut == 0 {
		return "(a line too long to be shown here)\n"
	}
	return text[:cut] + fmt.Sprintf("… %s more\n", phrase.Plural(strings.Count(strings.TrimRight(text[cut:], "\n"), "\n")+1, "line"))
}

// gravity returns the rank of a change: the most dangerous changes come first.
func gravity(c *object.PlannedChange) int {
	switch symbol(c) {
	case "-":
		return 0
	case "-/+":
		return 1
	case "~":
		return 2
	}
	return 3
}

// Annotations prints the findings of a plan and its summary as workflow commands of GitHub
// Actions.
func Annotations(w io.Writer, plan *object.Plan) error {
	found := findings(plan)
	for _, d := range plan.Drift {
		found = append(found, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Changed outside of the stack", Detail: phrase.Drift(d, plan.Time)})
	}
	if err := display.Annotations(w, found); err != nil {
		return err
	}
	title := "Plan of " + plan.Stack
	if plan.Operation != nil {
		title = phrase.OperationTitle(plan.Operation)
	}
	if plan.Several() || plan.Release.Environment != "" {
		title = stacksTitle(plan)
	}
	notices := []string{DestinationSentence(plan), sentence(plan)}
	for _, x := range memberships(plan) {
		notices = append(notices, x.sentence(display.OneLine))
	}
	if text := parallelism(plan); text != "" {
		notices = append(notices, text)
	}
	if hasVerdicts(plan) {
		notices = append(notices, firstLines(rendered(func(p *printer) { p.loss(plan) }), maxWarningText))
	}
	if lines := assumedPods(plan); len(lines) > 0 {
		notices = append(notices, "Autoscaling: "+strings.Join(lines, "\nAutoscaling: "))
	}
	for _, text := range notices {
		if err := display.Notice(w, title, text); err != nil {
			return err
		}
	}
	return nil
}
