package scaffold

import (
	"bytes"
	"cmp"
	"embed"
	"fmt"
	"io/fs"
	"os"
	"path"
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
	project := os.DirFS(dir)
	site := copies.Site{Stack: id.Stack, Namespace: id.Source.Namespace, Databases: databasesIn(project)}
	names, _ := fs.Glob(project, "[^.]*.hcl") // the pattern is valid
	originals := map[string][]byte{}
	var files []File
	for _, name := range names {
		original, err := fs.ReadFile(project, name)
		if err != nil {
			return "", err
		}
		text, err := textfile.Plain(original)
		if err != nil {
			return "", fmt.Errorf("%s: %w", name, err)
		}
		originals[name] = original
		files = append(files, File{name, text})
		site.Host = cmp.Or(site.Host, copies.HostOf(name, text))
	}
	var patch strings.Builder
	for _, f := range files {
		edited, err := edit(site, f)
		if err != nil {
			return "", err
		}
		original := originals[f.Path]
		patch.WriteString(udiff.Unified("a/"+f.Path, "b/"+f.Path, string(original), string(textfile.Encode(edited, original))))
	}
	return patch.String(), nil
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
