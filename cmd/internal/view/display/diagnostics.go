package display

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// Diagnostics prints diagnostics like Terraform: in a box on a terminal, otherwise plain.
func Diagnostics(w io.Writer, diags object.Diagnostics, o Options) error {
	p := NewPrinter(w, o)
	for _, d := range diags {
		p.Diagnostic(d)
	}
	return p.Err()
}

// Diagnostic prints one diagnostic, as Diagnostics does.
func (p *Printer) Diagnostic(d object.Diagnostic) {
	word, color := "Error", Red
	if d.Severity == object.SeverityWarning {
		word, color = "Warning", Yellow
	}
	var lines []string
	for i, l := range strings.Split(strings.TrimRight(d.Summary, "\n"), "\n") {
		if i == 0 {
			lines = Hang(p.Paint(color.Bold(), word+": ")+p.Paint(Bold, l), p.Width-2, 2)
		} else {
			lines = append(lines, "  "+l)
		}
	}
	if where := p.where(d); len(where) > 0 {
		lines = append(lines, "")
		lines = append(lines, where...)
	}
	if d.Detail != "" {
		width := p.Width
		if width > 2 {
			width -= 2
		}
		lines = append(lines, "")
		lines = append(lines, strings.Split(Wrap(d.Detail, width), "\n")...)
	}
	p.box(lines, color)
}

// where returns the file, line and object of a diagnostic, with the source line.
func (p *Printer) where(d object.Diagnostic) []string {
	subject := d.Address
	if d.Path != "" && d.Path != d.Address {
		if subject != "" {
			subject += ", "
		}
		subject += d.Path
	}
	if d.Range == nil {
		if subject == "" {
			return nil
		}
		return []string{"  with " + subject + ":"}
	}
	head := fmt.Sprintf("  on %s line %d", d.Range.File, d.Range.Start.Line)
	if subject != "" {
		head += ", in " + subject
	}
	out := []string{head + ":"}
	if d.Snippet != "" {
		text := strings.TrimRight(d.Snippet, "\r\n")
		number := fmt.Sprintf("  %d: ", d.Range.Start.Line)
		from, to := d.Range.Start.Column-1-d.SnippetStart, len([]rune(text))
		if end := d.Range.End.Column - 1 - d.SnippetStart; d.Range.End.Line == d.Range.Start.Line && end <= to {
			to = end
		}
		runes := []rune(text)
		if from < 0 || from >= to {
			return append(out, number+text)
		}
		before, marked := string(runes[:from]), string(runes[from:to])
		if p.Color {
			return append(out, number+before+p.Paint(Underline, marked)+string(runes[to:]))
		}
		parts := strings.Split(before, "\t") // tabs stay, so that the marks are below the text
		for i, s := range parts {
			parts[i] = Blanks(Cells(s))
		}
		out = append(out, number+text, Blanks(len(number))+strings.Join(parts, "\t")+strings.Repeat("^", Cells(marked)))
	}
	return out
}

// box prints lines, on a terminal with a bar on the left.
func (p *Printer) box(lines []string, color Style) {
	if !p.TTY {
		p.Line()
		for _, l := range lines {
			p.Line(strings.TrimRight(l, " "))
		}
		return
	}
	p.Line(p.Paint(color, "╷"))
	for _, l := range lines {
		p.Line(strings.TrimRight(p.Paint(color, "│")+" "+l, " "))
	}
	p.Line(p.Paint(color, "╵"))
}

// Error prints an error with its hint, the last change of the object, and its diagnostics.
func Error(w io.Writer, err error, o Options) error {
	if err == nil {
		return nil
	}
	return Diagnostics(w, ErrorDiagnostics(err), o)
}

// ErrorDiagnostics returns the diagnostics that Error prints.
func ErrorDiagnostics(err error) object.Diagnostics {
	var e *object.Error
	switch {
	case !errors.As(err, &e):
		return object.Diagnostics{{Severity: object.SeverityError, Summary: phrase.Capital(err.Error())}}
	case e.Diagnostics.HasErrors():
		return e.Diagnostics
	case len(e.Diagnostics) > 0:
		return append(slices.Clone(e.Diagnostics), object.Diagnostic{Severity: object.SeverityError, Summary: phrase.Capital(e.Error()), Detail: e.Hint})
	}
	detail := e.Hint
	if e.By != "" && !strings.Contains(e.Message, e.By) {
		who := "Changed by " + e.By
		if !e.At.IsZero() {
			who += " at " + e.At.UTC().Format(time.RFC3339)
		}
		detail = strings.TrimSpace(who + ".\n" + detail)
	}
	summary := phrase.Capital(err.Error())
	if e.Code == object.CodeStale {
		summary, detail = "The plan is stale", strings.TrimSpace(summary+".\n"+detail)
	}
	return object.Diagnostics{{Severity: object.SeverityError, Summary: summary, Detail: detail}}
}

// DiagnosticsJSON prints the result of a validation like `terraform validate -json`.
func DiagnosticsJSON(w io.Writer, diags object.Diagnostics) error {
	out := struct {
		Format      string             `json:"format_version"`
		Valid       bool               `json:"valid"`
		Errors      int                `json:"error_count"`
		Warnings    int                `json:"warning_count"`
		Diagnostics object.Diagnostics `json:"diagnostics"`
	}{Format: object.PlanFormat, Valid: !diags.HasErrors(), Diagnostics: diags}
	if diags == nil {
		out.Diagnostics = object.Diagnostics{}
	}
	for _, d := range diags {
		if d.Severity == object.SeverityWarning {
			out.Warnings++
		} else {
			out.Errors++
		}
	}
	return JSON(w, out)
}

// ErrorJSON prints an error in the form of the API.
func ErrorJSON(w io.Writer, err error) error {
	var e *object.Error
	if !errors.As(err, &e) {
		e = &object.Error{Code: object.CodeInternal, Message: err.Error()}
	}
	return JSON(w, map[string]any{"error": e})
}
