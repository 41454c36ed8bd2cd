package textfile

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

var (
	// jsonWord is a word that stands outside quotation marks.
	jsonWord = regexp.MustCompile(`^-?[\pL_$][\pL\pN_$]*`)
	// jsonValues are values of other languages, and what JSON has for them.
	jsonValues = map[string]string{
		"NaN": "null", "nan": "null", "Infinity": "null", "-Infinity": "null", "None": "null", "nil": "null", "undefined": "null", "True": "true", "False": "false",
	}
	jsonEscape = regexp.MustCompile(`\\(?:u[0-9a-fA-F]{4}|.)`)
)

// JSONMistake returns where a text is no JSON, and sentences about it, "" if it is. It knows
// the dialects that editors and programs write.
func JSONMistake(text string) (at int, detail string) {
	if at, found := tooDeep(text); found {
		return at, fmt.Sprintf("Lists and objects are nested more than %d levels deep. Flatten the value, or pass it as a string.", maxJSONDepth)
	}
	if json.Valid([]byte(text)) {
		return halfCharacter(text)
	}
	at, want := findSyntaxError(text)
	switch {
	case strings.TrimSpace(text) == "":
		return 0, "The text is empty."
	case at == len(text):
		return at, "The text ends too early; some of it is missing."
	case want == moreOfString && text[at] == '\\':
		return at, "There is no such escape. Write \\\\ for a backslash, and \\u0041 for a character by its number."
	case want == moreOfString:
		return at, "A string ends in its line. Write \\n for a new line in it, and \\t for a tab."
	}
	word := jsonWord.FindString(text[at:])
	c, _ := utf8.DecodeRuneInString(text[at:])
	switch {
	case c == '/' || c == '#':
		return at, "JSON has no comments. Remove it."
	case (c == '}' || c == ']') && strings.HasSuffix(strings.TrimRight(text[:at], " \t\r\n"), ","):
		return at, "There is a comma behind the last item. Remove it."
	case c == '`':
		return at, "The JSON stands between lines with ```, as in Markdown. Remove them."
	case want == theEnd:
		return at, `Another value begins here, and there can be only one. Of a file with one in each line, decode the lines: [for l in split("\n", chomp(file("FILE"))) : jsondecode(l)].`
	case strings.ContainsRune("'“”„‘’«»", c):
		return at, fmt.Sprintf("Strings are written in straight double quotation marks, \"…\", and not in %c.", c)
	case word != "" && want == aKey:
		return at, fmt.Sprintf("A key stands in quotation marks: %q.", word)
	case jsonValues[word] != "":
		return at, fmt.Sprintf("JSON has no %s. Write %s.", word, jsonValues[word])
	case word != "" && want == aValue:
		return at, fmt.Sprintf("A string is written in quotation marks: %q.", word)
	}
	return at, fmt.Sprintf("Unexpected %q instead of %s.", c, want)
}

// maxJSONDepth limits nesting, because the cost of converting a value grows with the square of its depth.
const maxJSONDepth = 200

func tooDeep(text string) (at int, found bool) {
	depth, quoted := 0, false
	for ; at < len(text); at++ {
		switch c := text[at]; {
		case c == '\\':
			at++
		case c == '"':
			quoted = !quoted
		case quoted:
		case c == '[' || c == '{':
			depth++
		case c == ']' || c == '}':
			depth--
		}
		if depth > maxJSONDepth {
			return at, true
		}
	}
	return 0, false
}

// halfCharacter finds an escape that is half of a character, in the place of which the
// decoder would put another one.
func halfCharacter(text string) (at int, detail string) {
	if !strings.Contains(text, `\u`) {
		return 0, ""
	}
	high := []int(nil) // the place of a first half that waits for its second one
	unit := func(place []int) rune {
		if place == nil || place[1]-place[0] != len(`\u0000`) {
			return 0
		}
		n, _ := strconv.ParseUint(text[place[0]+2:place[1]], 16, 16) // the pattern is good
		return rune(n)
	}
	places := append(jsonEscape.FindAllStringIndex(text, -1), nil)
	for _, place := range places {
		second := utf16.DecodeRune(unit(high), unit(place)) != utf8.RuneError && high[1] == place[0]
		switch {
		case high != nil && !second:
			return high[0], text[high[0]:high[1]] + " is half of a character. The program that wrote it has cut a string in two."
		case second:
			high = nil
		case utf16.IsSurrogate(unit(place)):
			high = slices.Clone(place)
		}
	}
	return 0, ""
}
