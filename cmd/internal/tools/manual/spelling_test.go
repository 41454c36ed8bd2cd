package manual

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// notProse matches code, quoted output and the targets of links, which keep the spelling of their source.
	notProse = regexp.MustCompile("(?s)```.*?```|`[^`]*`|\\]\\([^)\\s]*\\)")

	british = regexp.MustCompile(`(?i)^\w*(` + strings.Join([]string{
		`(behavi|col|fav|flav|hon|lab|neighb)our\w*`,
		`(author|custom|final|initial|maxim|minim|normal|optim|organ|priorit|recogn|sanit|serial|standard|summar|synchron|util)is(e[drs]?|ing|ations?|able)`,
		`analys(ed?|ing)`,
		`(cancel|label|model|signal|travel|tunnel)l(ed|ing)`,
		`(acknowledgement|artefact|catalogue|centre|defence|grey|judgement|licence|programme)s?`,
	}, "|") + `)$`)

	proseWord = regexp.MustCompile(`\w+`)
)

// britishWords returns the words in the prose of a page that have another spelling in American English.
func britishWords(page string) []string {
	words := proseWord.FindAllString(notProse.ReplaceAllString(page, " "), -1)
	slices.Sort(words)
	return slices.DeleteFunc(slices.Compact(words), func(w string) bool { return !british.MatchString(w) })
}

// TestSpelling keeps the manual to one spelling, so that a search finds every use of a word.
func TestSpelling(t *testing.T) {
	for _, page := range pages(t) {
		text, err := os.ReadFile(filepath.Join(root, page))
		if err != nil {
			t.Fatal(err)
		}
		if words := britishWords(string(text)); len(words) > 0 {
			t.Errorf("%s: use the American spelling of: %s", page, strings.Join(words, ", "))
		}
	}
}

func TestBritishWordsAreFound(t *testing.T) {
	const page = "Colours of your unlabelled [organisation](centre.md) advertise an optimistic `cancelled` cancellation.\n```\ngrey\n```\n"
	if got, want := britishWords(page), []string{"Colours", "organisation", "unlabelled"}; !slices.Equal(got, want) {
		t.Errorf("found %q, want %q", got, want)
	}
}
