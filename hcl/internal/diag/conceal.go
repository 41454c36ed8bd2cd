package diag

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
)

// Diagnostics quote lines of files, and they end up in the logs of CI jobs. The functions here replace
// values that may be secret by asterisks first. They read tokens, so they also work for JSON and for
// files with syntax errors.

// literal is a token that is a part of a value, or a comment.
type literal struct {
	at hcl.Range
	// path has the types and labels of the surrounding blocks, and then the attribute and keys. It is
	// valid during one call.
	path   []string
	quoted bool // it is text in quotation marks or a heredoc
	inCall bool // it is in parentheses, such as the argument of file()
}

// eachLiteral calls f for the values in a file, and key for each name that gets one.
func eachLiteral(src []byte, key func(path []string), f func(literal)) {
	tokens, _ := hclsyntax.LexConfig(src, "", hcl.InitialPos) // it returns tokens for wrong input, too
	var path []string
	var open []int // the length of path where each open bracket began
	base, parens, inValue := 0, 0, false
	for i, t := range tokens {
		switch t.Type {
		case hclsyntax.TokenOBrace, hclsyntax.TokenOBrack:
			open, base, inValue = append(open, base), len(path), t.Type == hclsyntax.TokenOBrack
		case hclsyntax.TokenCBrace, hclsyntax.TokenCBrack:
			if n := len(open); n > 0 {
				path, base, open, inValue = path[:base], open[n-1], open[:n-1], true
			}
		case hclsyntax.TokenOParen:
			parens++
		case hclsyntax.TokenCParen:
			parens = max(parens-1, 0)
		case hclsyntax.TokenEqual, hclsyntax.TokenColon:
			inValue = true
			key(path)
		case hclsyntax.TokenNewline, hclsyntax.TokenComma:
			if parens == 0 {
				path, inValue = path[:base], false
			}
		case hclsyntax.TokenOQuote, hclsyntax.TokenCQuote, hclsyntax.TokenOHeredoc, hclsyntax.TokenCHeredoc, hclsyntax.TokenEOF:
		case hclsyntax.TokenComment:
			f(literal{at: t.Range})
			if bytes.HasSuffix(t.Bytes, []byte("\n")) && parens == 0 {
				path, inValue = path[:base], false
			}
		default:
			if !inValue && isName(tokens[i:]) {
				path = append(path, string(t.Bytes))
				continue
			}
			f(literal{at: t.Range, path: path, quoted: t.Type == hclsyntax.TokenQuotedLit || t.Type == hclsyntax.TokenStringLit, inCall: parens > 0})
		}
	}
}

// isName reports whether the first token is a key, or the type or a label of a block.
func isName(tokens hclsyntax.Tokens) bool {
	const longestHead = 10 // resource "TYPE" "NAME" {
	for _, t := range tokens[:min(len(tokens), longestHead)] {
		switch t.Type {
		case hclsyntax.TokenEqual, hclsyntax.TokenColon, hclsyntax.TokenOBrace:
			return true
		case hclsyntax.TokenIdent, hclsyntax.TokenQuotedLit, hclsyntax.TokenOQuote, hclsyntax.TokenCQuote:
		default:
			return false
		}
	}
	return false
}

// overwritten returns a file with asterisks in some places. Offsets and lines stay the same.
func overwritten(src []byte, places []hcl.Range) []byte {
	if len(places) == 0 {
		return src
	}
	out := slices.Clone(src)
	for _, at := range places {
		for i := at.Start.Byte; i < min(at.End.Byte, len(out)); i++ {
			if out[i] != '\n' && out[i] != '\r' {
				out[i] = '*'
			}
		}
	}
	return out
}

// ConcealVariables returns a variable file with only the values of the variables that may be shown. The
// file may have those of other configurations, of which nothing is known.
func ConcealVariables(src []byte, shown func(name string) bool) []byte {
	var places []hcl.Range
	eachLiteral(src, func([]string) {}, func(l literal) {
		if len(l.path) == 0 || !shown(l.path[0]) {
			places = append(places, l.at)
		}
	})
	return overwritten(src, places)
}

// ConcealLines returns a text of any format with asterisks for everything but indentation, and the
// known names that begin a line before a colon.
func ConcealLines(src []byte, known func(name string) bool) []byte {
	var places []hcl.Range
	end := 0
	for line := range bytes.Lines(src) {
		rest := line
		if name, value, ok := bytes.Cut(line, []byte(":")); ok && known(string(name)) {
			rest = value
		}
		end += len(line)
		places = append(places, hcl.Range{Start: hcl.Pos{Byte: end - len(bytes.TrimLeft(rest, " \t"))}, End: hcl.Pos{Byte: end}})
	}
	return overwritten(src, places)
}

var (
	mayHaveSecrets = regexp.MustCompile(`(?i)secret|sensitive|passw|token`)
	// secretInput matches inputs of modules and instances that are probably sensitive. The declaration that
	// would say so is in another file.
	secretInput = regexp.MustCompile(`(?i)(secret|password|passwd|token)$`)
)

// concealConfiguration returns a configuration file without the strings in the data of secrets and in the
// defaults of sensitive variables.
func concealConfiguration(src []byte) []byte {
	if !mayHaveSecrets.Match(src) {
		return src
	}
	var places []hcl.Range
	defaults, sensitive := map[string][]hcl.Range{}, map[string]bool{}
	eachLiteral(src, func(path []string) {
		if len(path) == 3 && path[0] == "variable" && path[2] == "sensitive" {
			sensitive[path[1]] = true
		}
	}, func(l literal) {
		if !l.quoted || l.inCall || len(l.path) < 3 {
			return
		}
		switch block, attribute := l.path[0], l.path[2]; {
		case block == "secret" && (attribute == "data" || attribute == "binary_data"),
			block == "image" && attribute == "secrets",
			(block == "resource" || block == "module") && secretInput.MatchString(l.path[len(l.path)-1]):
			places = append(places, l.at)
		case block == "variable" && attribute == "default":
			defaults[l.path[1]] = append(defaults[l.path[1]], l.at)
		}
	})
	for name := range sensitive {
		places = append(places, defaults[name]...)
	}
	return overwritten(src, places)
}

var quotedPhrase = regexp.MustCompile(`"(?:[^"\\]|\\.)+"`)

// WithoutConcealed removes from a message what it quotes of the concealed parts of a file.
func WithoutConcealed(message string, src, concealed []byte) string {
	return quotedPhrase.ReplaceAllStringFunc(message, func(phrase string) string {
		text, err := strconv.Unquote(phrase)
		if err == nil && bytes.Contains(src, []byte(text)) && !bytes.Contains(concealed, []byte(text)) {
			return `"…"`
		}
		return phrase
	})
}
