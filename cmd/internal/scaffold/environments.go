package scaffold

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"

	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/scaffold/copies"
	"github.com/berthdev/berth/hcl"
)

// WithCopies lets the new files of a stack describe its other environments too. host may be empty.
func WithCopies(files []File, stack, host string) (edited []File, err error) {
	site := copies.Site{Stack: stack, Namespace: stack, Host: host, Databases: databasesIn(embed.FS{})}
	for _, f := range files {
		if path.Dir(f.Path) == "." && path.Ext(f.Path) == ".hcl" {
			if f.Data, err = edit(site, f); err != nil {
				return nil, err
			}
		}
		edited = append(edited, f)
	}
	return edited, nil
}

// CopiesPatch returns the same edit for an existing configuration, as a unified diff.
func CopiesPatch(dir string, id hcl.Identity) (string, error) {
	site := copies.Site{Stack: id.Stack, Namespace: id.Source.Namespace, Databases: databasesIn(os.DirFS(dir))}
	originals, texts, err := readConfiguration(dir)
	if err != nil {
		return "", err
	}
	names := slices.Sorted(maps.Keys(texts))
	for _, name := range names {
		site.Host = cmp.Or(site.Host, copies.HostOf(name, texts[name]))
	}
	site.NoteSecrets(texts)
	var patch strings.Builder
	for _, name := range names {
		edited, err := edit(site, File{name, texts[name]})
		if err != nil {
			return "", err
		}
		original := originals[name]
		patch.WriteString(udiff.Unified("a/"+name, "b/"+name, string(original), string(textfile.Encode(edited, original))))
	}
	return patch.String(), nil
}

// ProductionVariables returns the variables of a configuration for which its other environments need no values.
func ProductionVariables(dir string) []string {
	_, texts, _ := readConfiguration(dir) // the evaluation reports a file that cannot be read
	return copies.ProductionVariables(texts)
}

// readConfiguration returns the files of a directory by their names, as they are saved and as plain text.
func readConfiguration(dir string) (originals, texts map[string][]byte, err error) {
	originals, texts = map[string][]byte{}, map[string][]byte{}
	names, _ := fs.Glob(os.DirFS(dir), "[^.]*.hcl") // the pattern is valid
	for _, name := range names {
		if originals[name], err = hcl.ReadFile(filepath.Join(dir, name)); err != nil {
			return nil, nil, err
		}
		if texts[name], err = textfile.Plain(originals[name]); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return originals, texts, nil
}

func edit(site copies.Site, f File) ([]byte, error) {
	edited, err := site.Edit(f.Path, f.Data)
	if err != nil || bytes.Equal(edited, f.Data) {
		return edited, err
	}
	return format(f.Path, edited)
}

func format(name string, edited []byte) ([]byte, error) {
	formatted, diags := hcl.FormatSource(name, edited)
	if diags.HasErrors() {
		return nil, fmt.Errorf("cannot edit %s: %s", name, diags[0].Summary)
	}
	return formatted, nil
}

// databasesIn describes the modules of the program, unless a project has copies.
func databasesIn(project fs.FS) map[string]copies.Database {
	found := map[string]copies.Database{}
	for _, m := range modules {
		if !m.IsDatabase() {
			continue
		}
		found[m.Name] = copies.Database{MemoryMiB: m.MemoryMiB, HasReserve: true}
		for _, name := range []string{"main.hcl", "variables.hcl"} {
			if text, err := fs.ReadFile(project, path.Join("modules", m.Name, name)); err == nil {
				found[m.Name] = copies.DatabaseOf(text)
			}
		}
	}
	return found
}
