package syntax

import (
	"bytes"
	"regexp"
	"slices"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"

	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/limit"
)

// Shells, CI systems, log formats and other programs also use ${…} and %{…}. Here these have to be
// escaped; the errors for unescaped ones say how.

var (
	// otherValue matches what other languages allow between ${ and }, but HCL does not: x:-a,
	// x%.txt, #x, @, { secrets.a }.
	otherValue = regexp.MustCompile(`^(\{.*|[#!]?([A-Za-z_]\w*|[0-9]+|[@*?$#!-])(\[[^]]*\])?([-:%#/^,@+=?].*)?)$`)
	// directive matches what can follow %{ in HCL.
	directive = regexp.MustCompile(`^~?\s*(if|else|endif|for|endfor)\b`)
)

// unescaped replaces the mistakes caused by templates of other languages by one for each template.
// diags are those of parse.
func unescaped(src []byte, name string, diags hcl.Diagnostics, parse func(src []byte) hcl.Diagnostics) hcl.Diagnostics {
	var found hcl.Diagnostics
	source := &Source{Name: name, Data: src}
	for diags.HasErrors() && len(found) < 100 {
		causes, left := causesOf(src, diags, parse)
		if len(causes) == 0 {
			break
		}
		for _, at := range causes {
			sequence := string(source.Data[at.Start:at.End])
			found = append(found, diag.At(source.Range(at), "Not an expression", "%q is not a valid HCL expression. %s", sequence, diag.EscapeHint(sequence)))
		}
		src, diags = without(src, causes), left
	}
	return append(found, diags...)
}

// causesOf returns the sequences of other languages that cause the first mistake, and the mistakes
// that remain without them.
func causesOf(src []byte, diags hcl.Diagnostics, parse func([]byte) hcl.Diagnostics) (causes []Span, left hcl.Diagnostics) {
	first, end := firstOf(diags)
	if first < 0 {
		return nil, nil
	}
	helps := func(causes []Span) bool {
		left = parse(without(src, causes))
		next, _ := firstOf(left)
		return next < 0 || next > first
	}
	if n := bytes.IndexByte(src[end:], '\n'); n >= 0 { // some mistakes are reported before their place
		end += n
	} else {
		end = len(src)
	}
	for len(causes) < 20 {
		i := max(bytes.LastIndex(src[:end], []byte("${")), bytes.LastIndex(src[:end], []byte("%{")))
		if i < 0 {
			return nil, nil
		}
		end = i + 1
		at, ok := sequenceAt(src, i)
		if !ok {
			continue
		}
		if causes = append(causes, at); !helps(causes) {
			continue
		}
		for i := len(causes) - 2; i >= 0; i-- { // without those in comments, which cause no mistakes
			if fewer := slices.Delete(slices.Clone(causes), i, i+1); helps(fewer) {
				causes = fewer
			}
		}
		helps(causes)
		return causes, left
	}
	return nil, nil
}

// firstOf returns start and end of the first mistake; -1 if there is none.
func firstOf(diags hcl.Diagnostics) (start, end int) {
	start = -1
	for _, d := range diags {
		if d.Severity == hcl.DiagError && d.Subject != nil && (start < 0 || d.Subject.Start.Byte < start) {
			start, end = d.Subject.Start.Byte, d.Subject.End.Byte
		}
	}
	return start, end
}

// sequenceAt returns the sequence of another language that begins at i.
func sequenceAt(src []byte, i int) (Span, bool) {
	if i > 0 && src[i-1] == src[i] {
		return Span{}, false // it is escaped
	}
	line := src[i:]
	if n := bytes.IndexByte(line, '\n'); n >= 0 {
		line = line[:n]
	}
	n := bytes.IndexByte(line, '}')
	if n < 0 {
		return Span{}, false
	}
	inner := line[2:n]
	if bytes.HasPrefix(inner, []byte("{")) && bytes.HasPrefix(line[n:], []byte("}}")) {
		n++
	}
	at := Span{int32(i), int32(i + n + 1)}
	if src[i] == '%' {
		return at, !directive.Match(inner)
	}
	_, diags := hclsyntax.ParseExpression(inner, "", hcl.InitialPos)
	comment := bytes.ContainsRune(inner, '#') || bytes.Contains(inner, []byte("//")) || bytes.Contains(inner, []byte("/*"))
	return at, otherValue.Match(inner) && (comment || diags.HasErrors())
}

// without returns the text with the sequences replaced by letters.
func without(src []byte, sequences []Span) []byte {
	src = slices.Clone(src)
	for _, at := range sequences {
		for i := at.Start; i < at.End; i++ {
			src[i] = '_'
		}
	}
	return src
}

// Interpolation returns the ${…} that contains a place, or "".
func (s *Source) Interpolation(at hcl.Range) (sequence string, start int) {
	before := s.Data[:min(at.Start.Byte, len(s.Data))]
	start = bytes.LastIndex(before, []byte("${"))
	if start < 0 || bytes.ContainsAny(before[start:], "}\n\"") {
		return "", 0
	}
	end := bytes.IndexByte(s.Data[start:], '}')
	if end < 0 {
		return "", 0
	}
	return string(s.Data[start : start+end+1]), start
}

// ParseTemplate parses a template and prepares it for limit.Evaluate.
func ParseTemplate(src []byte, name string) (hclsyntax.Expression, hcl.Diagnostics) {
	e, diags := hclsyntax.ParseTemplate(src, name, hcl.InitialPos)
	if diags.HasErrors() {
		return e, unescaped(src, name, diags, func(src []byte) hcl.Diagnostics {
			_, diags := hclsyntax.ParseTemplate(src, name, hcl.InitialPos)
			return diags
		})
	}
	_, diags = limit.Prepare(e)
	return e, diags
}
