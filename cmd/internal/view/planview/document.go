package planview

import (
	"bytes"
	"fmt"
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// Document is a plan of something other than objects. It has the same formats for reviewers, with their escaping and
// size limits.
type Document struct {
	Title, Sentence string
	ClusterID       string
	Findings        object.Diagnostics
	Steps           func(*display.Printer) // nil if there are none
}

// Markdown prints the document as a comment on a pull request.
func (d *Document) Markdown(w io.Writer) error {
	var out bytes.Buffer
	fmt.Fprintf(&out, "### %s\n\n**%s**\n", prose(d.Title), prose(d.Sentence))
	if d.ClusterID != "" {
		fmt.Fprintf(&out, "\n%s\n", destination{id: d.ClusterID}.sentence(code))
	}
	findingsSection(&out, Published(d.Findings), maxWarningText)
	if d.Steps != nil {
		fencedSection(&out, "Steps", "diff", firstLines(rendered(d.steps), maxForecastText), true)
	}
	_, err := out.WriteTo(w)
	return err
}

func (d *Document) steps(p *printer) { d.Steps(p.Printer) }

// Annotations prints the findings and the summary as workflow commands of GitHub Actions.
func (d *Document) Annotations(w io.Writer) error {
	if err := display.Annotations(w, Published(d.Findings)); err != nil {
		return err
	}
	return display.Notice(w, d.Title, d.Sentence)
}

// Page returns the document as a page. saved is the file to which the plan was saved, or empty.
func (d *Document) Page(saved string) *Page {
	p := &Page{Title: display.OneLine(d.Title), Sentence: display.OneLine(d.Sentence)}
	for _, row := range (destination{id: d.ClusterID}).rows(display.OneLine) {
		p.Facts = append(p.Facts, Fact{Name: row.name, Text: row.text})
	}
	p.findings(Published(d.Findings))
	if d.Steps == nil {
		return p
	}
	p.Forecast = styled(maxPageSteps, d.steps)
	p.Columns = true
	if saved != "" {
		p.Apply = "berth apply " + fileArgument(saved)
	}
	return p
}

// fileArgument returns a file name that a shell passes as one argument, and that is not taken for a flag.
func fileArgument(name string) string {
	if strings.HasPrefix(name, "-") {
		name = "./" + name
	}
	return display.ShellWord(name)
}
