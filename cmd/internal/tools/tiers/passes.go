package main

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// outcome is the result of one complete run of a drill.
type outcome struct {
	Drill  string    `json:"drill"`
	Passed bool      `json:"passed"`
	Commit string    `json:"commit"`
	Source string    `json:"source"` // see fingerprint
	Alone  bool      `json:"alone"`
	Ended  time.Time `json:"ended"`
	Took   int       `json:"seconds"`
}

// record is a file with one outcome in each line, the oldest first. All checkouts of a user append to it.
type record string

// outcomes returns the outcomes of each drill for one fingerprint.
func (r record) outcomes(source string) (map[string][]outcome, error) {
	text, err := os.ReadFile(string(r))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	byDrill := map[string][]outcome{}
	for line := range strings.Lines(string(text)) {
		var o outcome
		isComplete := json.Unmarshal([]byte(line), &o) == nil // A crash may have cut the line off.
		if isComplete && o.Source == source {
			byDrill[o.Drill] = append(byDrill[o.Drill], o)
		}
	}
	return byDrill, nil
}

func (r record) add(o outcome) error {
	line, err := json.Marshal(o)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(string(r)), 0o755); err != nil {
		return err
	}
	file, err := os.OpenFile(string(r), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	// The line break comes first, so that it also ends a line that a crash has cut off.
	_, err = file.WriteString("\n" + string(line))
	return errors.Join(err, file.Close())
}

// hasPassed reports whether the newest of a drill's outcomes is a pass.
func hasPassed(outcomes []outcome) bool {
	return len(outcomes) > 0 && outcomes[len(outcomes)-1].Passed
}
