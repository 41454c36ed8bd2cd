package view

import (
	"bytes"
	"encoding/xml"
	"fmt"
	"io"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// Results of a run, a test file, or all of them.
const (
	TestPass  = "pass"
	TestFail  = "fail"  // an assertion failed
	TestError = "error" // there was no result to check
	TestSkip  = "skip"  // an earlier run failed
)

// TestReport is the result of berth test.
type TestReport struct {
	Format      string             `json:"format_version"`
	Status      string             `json:"status"`
	Passed      int                `json:"passed"`
	Failed      int                `json:"failed"`
	Errored     int                `json:"errored"`
	Skipped     int                `json:"skipped"`
	Files       []*TestFileReport  `json:"files"`
	Diagnostics object.Diagnostics `json:"diagnostics,omitempty"` // mistakes in the files; nothing was run
}

// TestFileReport is the result of one file.
type TestFileReport struct {
	Path        string             `json:"path"`
	Status      string             `json:"status"`
	Seconds     float64            `json:"seconds"`
	Runs        []*TestRunReport   `json:"runs"`
	Diagnostics object.Diagnostics `json:"diagnostics,omitempty"` // of the given configuration
}

// TestRunReport is the result of one run.
type TestRunReport struct {
	Name        string             `json:"name"`
	Command     string             `json:"command"`
	Status      string             `json:"status"`
	Seconds     float64            `json:"seconds"`
	Diagnostics object.Diagnostics `json:"diagnostics,omitempty"`
	Plan        *object.Plan       `json:"-"`
	Activity    []string           `json:"-"` // lines about the time that the run has let pass
}

// Count counts the results of the runs.
func (r *TestReport) Count() {
	r.Format, r.Status = "1.0", TestPass
	r.Passed, r.Failed, r.Errored, r.Skipped = 0, 0, 0, 0
	for _, f := range r.Files {
		for _, x := range f.Runs {
			switch x.Status {
			case TestPass:
				r.Passed++
			case TestFail:
				r.Failed++
			case TestError:
				r.Errored++
			case TestSkip:
				r.Skipped++
			}
		}
		if f.Status != TestPass && r.Status != TestError {
			r.Status = f.Status
		}
	}
	if r.Diagnostics.HasErrors() {
		r.Status = TestError
	}
}

// TestBegins prints the line before the runs of a file.
func TestBegins(w io.Writer, file string, o display.Options) error {
	p := display.NewPrinter(w, o)
	p.Line(p.Paint(display.Bold, file) + "... in progress")
	return p.Err()
}

// TestRan prints the line of a run.
func TestRan(w io.Writer, r *TestRunReport, o display.Options) error {
	p := display.NewPrinter(w, o)
	p.Line(fmt.Sprintf("  run %q... %s", r.Name, testEnded(p, r.Status)))
	return p.Err()
}

// TestActivity prints what has happened while a run let time pass.
func TestActivity(w io.Writer, r *TestRunReport, o display.Options) error {
	if len(r.Activity) == 0 {
		return nil
	}
	p := display.NewPrinter(w, o)
	p.Line()
	for _, line := range r.Activity {
		p.Line(line)
	}
	p.Line()
	return p.Err()
}

// TestEnds prints the line after the runs of a file.
func TestEnds(w io.Writer, f *TestFileReport, o display.Options) error {
	p := display.NewPrinter(w, o)
	p.Line(p.Paint(display.Bold, f.Path) + "... " + testEnded(p, f.Status))
	return p.Err()
}

// testEnded returns a result as Terraform prints it: an error counts as a failed test.
func testEnded(p *display.Printer, status string) string {
	switch status {
	case TestPass:
		return p.Paint(display.Green, status)
	case TestSkip:
		return p.Paint(display.Yellow, status)
	}
	return p.Paint(display.Red, TestFail)
}

// TestSummary prints the last line.
func TestSummary(w io.Writer, r *TestReport, o display.Options) error {
	p := display.NewPrinter(w, o)
	word, color := "Success!", display.Green
	if r.Status != TestPass {
		word, color = "Failure!", display.Red
	}
	text := fmt.Sprintf(" %d passed, %d failed", r.Passed, r.Failed+r.Errored)
	if r.Skipped > 0 {
		text += fmt.Sprintf(", %d skipped", r.Skipped)
	}
	p.Line()
	p.Line(p.Paint(color.Bold(), word) + text + ".")
	return p.Err()
}

type junitSuites struct {
	XMLName  xml.Name     `xml:"testsuites"`
	Tests    int          `xml:"tests,attr"`
	Failures int          `xml:"failures,attr"`
	Errors   int          `xml:"errors,attr"`
	Suites   []junitSuite `xml:"testsuite"`
}

type junitSuite struct {
	Name     string      `xml:"name,attr"`
	Tests    int         `xml:"tests,attr"`
	Skipped  int         `xml:"skipped,attr"`
	Failures int         `xml:"failures,attr"`
	Errors   int         `xml:"errors,attr"`
	Time     string      `xml:"time,attr"`
	Cases    []junitCase `xml:"testcase"`
	Trouble  string      `xml:"system-err,omitempty"`
}

type junitCase struct {
	Name    string        `xml:"name,attr"`
	Class   string        `xml:"classname,attr"`
	Time    string        `xml:"time,attr"`
	Skipped *junitMessage `xml:"skipped"`
	Failure *junitMessage `xml:"failure"`
	Error   *junitMessage `xml:"error"`
}

type junitMessage struct {
	Message string `xml:"message,attr"`
	Text    string `xml:",cdata"`
}

// JUnit writes the report as JUnit XML for CI systems: a suite for each file, a case for each run.
func JUnit(w io.Writer, r *TestReport) error {
	out := junitSuites{Tests: r.Passed + r.Failed + r.Errored + r.Skipped, Failures: r.Failed, Errors: r.Errored}
	seconds := func(s float64) string { return fmt.Sprintf("%.3f", s) }
	for _, f := range r.Files {
		s := junitSuite{Name: display.Escape(f.Path), Tests: len(f.Runs), Time: seconds(f.Seconds), Trouble: plainText(f.Diagnostics)}
		for _, x := range f.Runs {
			c := junitCase{Name: display.Escape(x.Name), Class: display.Escape(f.Path), Time: seconds(x.Seconds)}
			result := &junitMessage{Text: plainText(x.Diagnostics)}
			for _, d := range x.Diagnostics {
				if d.Severity == object.SeverityError {
					result.Message = display.Escape(d.Summary)
					break
				}
			}
			switch x.Status {
			case TestFail:
				s.Failures++
				c.Failure = result
			case TestError:
				s.Errors++
				c.Error = result
			case TestSkip:
				s.Skipped++
				c.Skipped = &junitMessage{Message: "An earlier run failed."}
			}
			s.Cases = append(s.Cases, c)
		}
		out.Suites = append(out.Suites, s)
	}
	if len(r.Diagnostics) > 0 { // mistakes in the files
		out.Tests, out.Errors = out.Tests+1, out.Errors+1
		out.Suites = append(out.Suites, junitSuite{Name: "berth test", Tests: 1, Errors: 1, Time: seconds(0), Cases: []junitCase{
			{Name: "files", Class: "berth test", Time: seconds(0), Error: &junitMessage{Message: "Errors in the test files", Text: plainText(r.Diagnostics)}},
		}})
	}
	b, err := xml.MarshalIndent(out, "", "  ")
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(display.NewWriter(w), "%s%s\n", xml.Header, b)
	return err
}

func plainText(d object.Diagnostics) string {
	var b bytes.Buffer
	_ = display.Diagnostics(&b, d, display.Options{}) // writing to a buffer does not fail
	return strings.TrimSpace(b.String())
}
