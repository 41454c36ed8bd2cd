package manual

import "testing"

func TestEditNeedsExactlyOneMatch(t *testing.T) {
	diff := Block{Text: " a\n-b\n+c\n"}
	for text, want := range map[string]string{"b\na\nb\n": "b\na\nc\n", "a\nc\n": "", "a\nb\na\nb\n": ""} {
		if got, err := diff.Edit(text); got != want || (err != nil) != (want == "") {
			t.Errorf("%q became %q with the error %v, want %q", text, got, err, want)
		}
	}
}

func TestMissingLine(t *testing.T) {
	const output = "web is on n2\nready after 1.5s\n"
	for shown, want := range map[string]string{
		"web  is on n1\n…\nready after 3s": "",
		"ready …":                          "",
		"ready":                            "ready",
		"ready …\nweb …":                   "web …",
	} {
		if got := MissingLine(output, shown); got != want {
			t.Errorf("of %q, the line %q is missing, want %q", shown, got, want)
		}
	}
}
