package display

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// Options describe the reader. The caller finds out whether the output is a terminal, and honours
// NO_COLOR.
type Options struct {
	Color bool // ANSI colours
	TTY   bool // the output is a terminal: boxes around diagnostics, live progress
	Width int  // columns to wrap prose at; 0: do not wrap
	Wide  bool // more columns in tables

	WrapLines bool // Printer.Line wraps at Width
	Fold      bool // plans leave out details

	Kinds     bool // tables of objects have kinds before the names: pod/web-0
	NoHeading bool // tables of objects have no headings
	Least     int  // least width of the columns in tables of objects
}

// Style is a colour or a font, as the parameters of its terminal sequence.
type Style string

// These are the styles of all output.
const (
	Plain     Style = ""
	Bold      Style = "1"
	Dim       Style = "2"
	Underline Style = "4"
	Red       Style = "31"
	Green     Style = "32"
	Yellow    Style = "33"
	Cyan      Style = "36"
)

// Bold returns a colour in the bold font.
func (s Style) Bold() Style { return Bold + ";" + s }

// Paint returns text in a style. A Writer converts that to terminal sequences.
func (o Options) Paint(s Style, text string) string {
	if !o.Color || s == Plain || text == "" {
		return text
	}
	return control + "[" + string(s) + "m" + text + control + "[0m"
}

// Wrap wraps text at word boundaries, except lines that begin with a blank.
func Wrap(text string, columns int) string {
	if columns <= 0 {
		return text
	}
	var out []string
	for _, l := range strings.Split(text, "\n") {
		if Cells(l) <= columns || strings.HasPrefix(l, " ") {
			out = append(out, l)
			continue
		}
		cur := ""
		for _, word := range strings.Fields(l) {
			switch {
			case cur == "":
				cur = word
			case Cells(cur)+1+Cells(word) > columns:
				out = append(out, cur)
				cur = word
			default:
				cur += " " + word
			}
		}
		out = append(out, cur)
	}
	return strings.Join(out, "\n")
}

// Pad appends blanks to a text, up to n columns of a terminal.
func Pad(s string, n int) string {
	if k := n - Cells(s); k > 0 {
		return s + Blanks(k)
	}
	return s
}

// Cells returns how many columns of a terminal a line of text needs, as a Writer prints it.
func Cells(s string) int {
	if special(s) == len(s) {
		return len(s)
	}
	n := 0
	for _, r := range Escape(s) {
		switch {
		case r < utf8.RuneSelf:
			n++
		case unicode.Is(unicode.Mn, r): // combined with the previous character
		default:
			n++
			if k := width.LookupRune(r).Kind(); k == width.EastAsianWide || k == width.EastAsianFullwidth {
				n++
			}
		}
	}
	return n
}

const manyBlanks = "                                                                "

// Blanks returns n blanks without an allocation: a plan of ten thousand objects indents a million
// times.
func Blanks(n int) string {
	if n <= len(manyBlanks) {
		return manyBlanks[:max(n, 0)]
	}
	return strings.Repeat(" ", n)
}
