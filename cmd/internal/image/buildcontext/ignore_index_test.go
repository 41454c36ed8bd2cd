package buildcontext

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
)

// The index offers every rule that Docker's matcher accepts.
func TestIndexMissesNoRule(t *testing.T) {
	parts := []string{"", "node", "größe", ".log", "/", "*", "**", "**/", "?", "[m-o]ode", `\.log`}
	names := []string{"node", "node.log", "node/node", "größe/node.log", "a/b/größe", "nodenode", ".log/a", "node/a/größe.log"}
	matches := 0
	for i := range len(parts) * len(parts) * len(parts) {
		pattern := parts[i%len(parts)] + parts[i/len(parts)%len(parts)] + parts[i/len(parts)/len(parts)]
		r, err := newRule(pattern)
		if err != nil {
			continue
		}
		for _, name := range names {
			if matched, _ := r.matcher.MatchesOrParentMatches(name); !matched {
				continue
			}
			matches++
			for _, p := range r.requiredPieces() {
				if !slices.Contains(slices.Collect(piecesOf(name)), p) {
					t.Errorf("%s matches %s, which lacks %q", pattern, name, p)
				}
			}
		}
	}
	if matches < 1000 {
		t.Errorf("only %d cases have matched", matches)
	}
}

// BenchmarkIgnoreRules scans contexts that have one rule for every ten files.
func BenchmarkIgnoreRules(b *testing.B) {
	forms := []string{"package%d/*.tmp\n", "**/cache%d\n", "**/*.ext%d\n", "!package%d/keep.tmp\n"}
	for _, files := range []int{2000, 20_000} {
		dir := b.TempDir()
		write := func(name string, text []byte) {
			path := filepath.Join(dir, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, text, 0o600)); err != nil {
				b.Fatal(err)
			}
		}
		var patterns []byte
		for i := range files / 10 {
			patterns = fmt.Appendf(patterns, forms[i%len(forms)], i)
			for j := range 10 {
				write(fmt.Sprintf("package%d/file%d.js", i, j), []byte("text"))
			}
		}
		write(".dockerignore", patterns)
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			for b.Loop() {
				rules, err := readIgnoreFile(dir, filepath.Join(dir, "Dockerfile"))
				if err == nil {
					_, err = scan(dir, rules, defaultLimits)
				}
				if err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
