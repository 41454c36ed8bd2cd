package textfile

import (
	"encoding/json"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func TestJSONMistakes(t *testing.T) {
	// A vertical bar marks the expected position.
	for marked, want := range map[string]string{
		"| \n":                 "The text is empty.",
		`{"a": [1, |`:          "The text ends too early",
		`"abc|`:                "The text ends too early",
		"[\"a|\nb\"]":          "A string ends in its line.",
		`["C:|\data"]`:         "There is no such escape.",
		`["|\u12g4"]`:          "There is no such escape.",
		`[1 |/* one */]`:       "JSON has no comments.",
		`{"a": 1, |}`:          "There is a comma behind the last item.",
		"|```json\n{}\n```":    "as in Markdown",
		`{} |{}`:               "Another value begins here",
		`{|name: 1}`:           `A key stands in quotation marks: "name".`,
		`[|None]`:              "JSON has no None. Write null.",
		`[|nullable]`:          `A string is written in quotation marks: "nullable".`,
		`[|tru]`:               `A string is written in quotation marks: "tru".`,
		`{"a" |1}`:             "Unexpected '1' instead of a colon.",
		`{"a": 1 |"b": 2}`:     `Unexpected '"' instead of a comma or }.`,
		`[10|px]`:              "Unexpected 'p' instead of a comma or ].",
		`[0|1]`:                "Unexpected '1' instead of a comma or ].",
		`[|.5]`:                "Unexpected '.' instead of a value.",
		`|{"a": [-1.5e3, ""]}`: "",
	} {
		at, detail := JSONMistake(strings.Replace(marked, "|", "", 1))
		if at != strings.Index(marked, "|") || !strings.Contains(detail, want) || (detail == "") != (want == "") {
			t.Errorf("%q: got %q at %d, want %q", marked, detail, at, want)
		}
	}
}

func TestScannerAgreesWithTheDecoder(t *testing.T) {
	tokens := []string{"[", "]", "{", "}", ",", ":", `"`, `"k"`, `"k":`, `\`, `\n`, `\u00e9`, " ", "\n", "0", "1", "-", ".", "e", "null", "\xff"}
	rapid.Check(t, func(t *rapid.T) {
		text := strings.Join(rapid.SliceOfN(rapid.SampledFrom(tokens), 0, 7).Draw(t, "tokens"), "")
		at, want := findSyntaxError(text)
		if accepted := want == theEnd && at == len(text); accepted != json.Valid([]byte(text)) {
			t.Fatalf("in %q, the scanner expects %s at %d", text, want, at)
		}
	})
}
