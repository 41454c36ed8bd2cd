package funcs

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Originals has the texts of files with decomposed accents (NFD), as some programs on macOS write
// them. Values have them composed (NFC); fields of objects get the original bytes.
type Originals struct {
	any   atomic.Bool
	mu    sync.Mutex
	texts map[string]string // by the composed text
	paths map[string]bool   // of all files that were read
}

func (o *Originals) addPath(path string) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.paths == nil {
		o.paths = map[string]bool{}
	}
	o.paths[path] = true
}

// Paths returns the files that functions have read from a directory, in order.
func (o *Originals) Paths() []string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Sorted(maps.Keys(o.paths))
}

// add stores the text of a file.
func (o *Originals) add(composed, text string) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.texts == nil {
		o.texts = map[string]string{}
	}
	o.texts[composed] = text
	o.any.Store(true)
}

// Restore returns the original text if a file had exactly this content, and other texts unchanged.
// Parts are not restored: a short file would change other texts.
func (o *Originals) Restore(text string) string {
	if !o.any.Load() {
		return text
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if original, ok := o.texts[text]; ok {
		return original
	}
	return text
}
