package display

import "strings"

// Hang breaks a line between words so that it fits a number of columns, and indents the continuations. It keeps colours
// and runs of blanks. A long word is indented less, and never broken.
func Hang(line string, columns, indent int) []string {
	if columns <= 0 || len(line) <= columns && special(line) == len(line) {
		return []string{line}
	}
	const leastIndent = 4
	var lines []string
	var current strings.Builder
	used := 0
	for rest := Escape(line); rest != ""; {
		trimmed := strings.TrimLeft(rest, " ")
		word, _, _ := strings.Cut(trimmed, " ")
		blanks := len(rest) - len(trimmed)
		rest = trimmed[len(word):]
		_, size := clip(word, 0)
		if word != "" && used > indent && used+blanks+size > columns {
			lines = append(lines, current.String())
			current.Reset()
			used, blanks = 0, min(indent, max(columns-size, leastIndent))
		}
		current.WriteString(Blanks(blanks) + word)
		used += blanks + size
	}
	return append(lines, current.String())
}

// Abridge returns a text as one line, and replaces its end if it is wider than a number of columns.
func Abridge(s string, columns int) string {
	s = OneLine(s)
	if whole, _ := clip(s, columns); whole == s {
		return s
	}
	head, _ := clip(s, max(columns-1, 1))
	return head + "…"
}

// wrapped prints a text whose long lines continue further right than they begin.
func (p *Printer) wrapped(text string) {
	const deeper = 4
	for line := range strings.SplitSeq(text, "\n") {
		indent := len(line) - len(strings.TrimLeft(line, " +-!")) // a diff has its symbols in the first column
		for _, part := range Hang(line, p.Width, min(indent+deeper, p.Width/2)) {
			p.text(part + "\n")
		}
	}
}
