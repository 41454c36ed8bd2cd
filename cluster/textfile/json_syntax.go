package textfile

import (
	"regexp"
	"strings"
)

// expected is what the grammar of JSON allows at some position. Its value is used in messages.
type expected string

const (
	aValue       expected = "a value"
	aKey         expected = "a key"
	aColon       expected = "a colon"
	aCommaOrList expected = "a comma or ]"
	aCommaOrMap  expected = "a comma or }"
	moreOfString expected = "the rest of a string"
	theEnd       expected = "the end of the text"
)

var (
	// openString matches a string up to its closing quotation mark, or up to its first mistake.
	openString = regexp.MustCompile(`^"(?:[^"\\\x00-\x1f]+|\\["\\/bfnrt]|\\u[0-9a-fA-F]{4})*`)
	bareValue  = regexp.MustCompile(`^(?:(?:null|true|false)\b|-?(?:0|[1-9][0-9]*)(?:\.[0-9]+)?(?:[eE][+-]?[0-9]+)?)`)
)

// jsonScanner finds the first syntax error of a text. The errors of encoding/json are not used for that, because their
// wording and their offsets differ between releases of Go.
type jsonScanner struct {
	text string
	at   int
}

// findSyntaxError returns the offset of the first byte that is not allowed, and what was expected there. The text must
// be invalid JSON whose depth has been checked.
func findSyntaxError(text string) (at int, want expected) {
	s := jsonScanner{text: text}
	if want := s.value(); want != "" {
		return s.at, want
	}
	s.skipSpace()
	return s.at, theEnd
}

// value reads one value. Like the other methods that read, it returns "" if it succeeds.
func (s *jsonScanner) value() expected {
	switch {
	case s.accept("["):
		return s.items(s.value, "]", aCommaOrList)
	case s.accept("{"):
		return s.items(s.member, "}", aCommaOrMap)
	case s.sees(`"`):
		return s.quoted()
	}
	token := bareValue.FindString(s.text[s.at:])
	if token == "" {
		return aValue
	}
	s.at += len(token)
	return ""
}

// items reads the rest of a list or an object.
func (s *jsonScanner) items(item func() expected, closing string, afterItem expected) expected {
	if s.accept(closing) {
		return ""
	}
	for {
		if want := item(); want != "" {
			return want
		}
		if s.accept(closing) {
			return ""
		}
		if !s.accept(",") {
			return afterItem
		}
	}
}

func (s *jsonScanner) member() expected {
	if !s.sees(`"`) {
		return aKey
	}
	if want := s.quoted(); want != "" {
		return want
	}
	if !s.accept(":") {
		return aColon
	}
	return s.value()
}

func (s *jsonScanner) quoted() expected {
	s.at += len(openString.FindString(s.text[s.at:]))
	if !strings.HasPrefix(s.text[s.at:], `"`) {
		return moreOfString
	}
	s.at++
	return ""
}

// sees skips white space, and reports whether a token follows.
func (s *jsonScanner) sees(token string) bool {
	s.skipSpace()
	return strings.HasPrefix(s.text[s.at:], token)
}

// accept reads a token if it follows.
func (s *jsonScanner) accept(token string) bool {
	if !s.sees(token) {
		return false
	}
	s.at += len(token)
	return true
}

func (s *jsonScanner) skipSpace() {
	s.at = len(s.text) - len(strings.TrimLeft(s.text[s.at:], " \t\r\n"))
}
