package buildcontext

import (
	"iter"
	"path"
	"slices"
	"strings"
)

// ruleIndex finds the few rules that can match a path, so that the cost of a path does not grow with the ignore file.
// It lists each rule under the rarest piece of text that all its matches contain.
type ruleIndex struct {
	byPiece map[piece][]int
	others  []int // rules without such a piece
	// negated lists the ! rules by their first segment, or under "" if that has a wildcard.
	negated map[string][]int
}

const pieceSize = 4

type piece [pieceSize]byte

const (
	wildcards = "*?"
	// specials begin character classes and escapes, which the index does not parse.
	specials = `[\^`
)

func newRuleIndex(rules []rule) ruleIndex {
	x := ruleIndex{byPiece: map[piece][]int{}, negated: map[string][]int{}}
	required := make([][]piece, len(rules))
	counts := map[piece]int{}
	for i, r := range rules {
		required[i] = r.requiredPieces()
		for _, p := range required[i] {
			counts[p]++
		}
	}
	for i, r := range rules {
		if len(required[i]) == 0 {
			x.others = append(x.others, i)
		} else {
			rarest := slices.MinFunc(required[i], func(a, b piece) int { return counts[a] - counts[b] })
			x.byPiece[rarest] = append(x.byPiece[rarest], i)
		}
		if r.negated {
			first := r.segments[0]
			if strings.ContainsAny(first, wildcards+specials) {
				first = ""
			}
			x.negated[first] = append(x.negated[first], i)
		}
	}
	return x
}

func (r rule) requiredPieces() (required []piece) {
	pattern := path.Clean(strings.TrimSpace(strings.Join(r.segments, "/")))
	if i := strings.IndexAny(pattern, specials); i >= 0 {
		pattern = pattern[:i]
	}
	pattern = strings.ReplaceAll(pattern, "**/", "*") // it also matches no directory
	for literal := range strings.FieldsFuncSeq(pattern, func(c rune) bool { return strings.ContainsRune(wildcards, c) }) {
		required = slices.AppendSeq(required, piecesOf(literal))
	}
	return required
}

func piecesOf(text string) iter.Seq[piece] {
	return func(yield func(piece) bool) {
		for i := 0; i+pieceSize <= len(text); i++ {
			if !yield(piece([]byte(text[i : i+pieceSize]))) {
				return
			}
		}
	}
}

// candidates returns the rules that may match a path, in any order.
func (x ruleIndex) candidates(name string) []int {
	found := slices.Clip(x.others)
	for p := range piecesOf(name) {
		found = append(found, x.byPiece[p]...)
	}
	return found
}

// negatedBelow returns the ! rules that may match a path in a directory.
func (x ruleIndex) negatedBelow(dir string) []int {
	first, _, _ := strings.Cut(dir, "/")
	return slices.Concat(x.negated[""], x.negated[first])
}
