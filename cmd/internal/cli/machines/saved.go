package machines

import (
	"cmp"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/hcl"
)

const (
	// fileStart distinguishes these files from the saved plans of stacks.
	fileStart   = `{"berth_machines_plan":`
	fileVersion = 2
)

// planFile is a saved plan. Its paths are relative to the file, so that it can be applied in another checkout.
type planFile struct {
	Version   int       `json:"berth_machines_plan"`
	Expires   time.Time `json:"expires"`
	Directory string    `json:"directory"`
	Programs  string    `json:"programs,omitempty"` // a URL, or a path relative to Directory
	machines.Saved
}

// isSaved reports whether a path is a saved plan of machines. It leaves pipes unread.
func isSaved(path string) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return false
	}
	file, err := os.Open(path)
	if err != nil {
		return false
	}
	defer file.Close()
	start := make([]byte, len(fileStart))
	_, err = io.ReadFull(file, start)
	return err == nil && string(start) == fileStart
}

func writeSaved(path string, t *target, saved *machines.Saved, lifetime object.Duration) error {
	dir, err := filepath.Abs(t.dir)
	if err != nil {
		return err
	}
	content := planFile{
		Version:   fileVersion,
		Expires:   time.Now().Add(cmp.Or(lifetime, object.PlanLifetime).D()).UTC(),
		Directory: relative(filepath.Dir(path), dir),
		Programs:  relative(dir, t.programs),
		Saved:     *saved,
	}
	// Clients of format 5 can apply a plan unless they would ignore one of its settings.
	if saved.Config.APIFrom == nil && !saved.Config.SecurityUpdates && saved.Options.Recover == "" {
		content.Version = 1
	}
	return cli.WriteNamed(path, func(w io.Writer) error { return json.NewEncoder(w).Encode(content) })
}

// relative returns a path relative to an absolute base if it can, and otherwise leaves it unchanged.
func relative(base, path string) string {
	if shorter, err := filepath.Rel(base, path); err == nil {
		return filepath.ToSlash(shorter)
	}
	return path
}

func readSaved(path string) (*planFile, error) {
	text, err := hcl.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var content planFile
	err = json.Unmarshal(text, &content)
	switch {
	case content.Version > fileVersion:
		return nil, &object.Error{Code: object.CodeInvalid, Message: path + " was saved by a newer release", Hint: "Upgrade this client, or plan again."}
	case err != nil || content.Plan == nil:
		return nil, &object.Error{Code: object.CodeInvalid, Message: "the saved plan " + path + " is damaged", Hint: "Plan again."}
	}
	return &content, nil
}

// loadSaved reads a plan in order to apply it. -C can name its directory if the file has been moved.
func loadSaved(s *cli.Session, path string) (*target, error) {
	content, err := readSaved(path)
	if err != nil {
		return nil, err
	}
	if time.Now().After(content.Expires) {
		return nil, &object.Error{Code: object.CodeStale, Message: "the plan expired at " + content.Expires.Format("2006-01-02 15:04 MST"), Hint: "Plan again."}
	}
	t := &target{dir: content.Directory, programs: content.Programs, config: content.Config, options: content.Options, saved: &content.Saved}
	if !filepath.IsAbs(t.dir) {
		t.dir = filepath.Join(filepath.Dir(path), t.dir)
	}
	if !hcl.DeclaresMachines(t.dir) {
		t.dir = s.Flags.Chdir
	}
	return t, nil
}
