package scaffold

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/scaffold/copies"
	"github.com/berthdev/berth/hcl"
)

// Shipped returns the modules for sources such as "berth:postgresql".
func Shipped() fs.FS {
	dir, _ := fs.Sub(embedded, "modules") // the name is valid
	return dir
}

// releasedCopies names the modules that ef38018e copied into projects, by their fingerprints.
var releasedCopies = map[string]string{
	"ac757eb2ede1aef3f9c423949376bc85": "floating-address",
	"b6fb760c755f95cd031d370379421710": "postgresql",
	"01c7f21c5b9885b2e6243d31c9acce5f": "postgresql-replicated",
	"d0fd601be52544252f8b393cd50ebfd2": "redis",
}

// fingerprint identifies the files of a module, without its tests, hidden files and line endings.
func fingerprint(module fs.FS) string {
	sum := sha256.New()
	err := fs.WalkDir(module, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || name == ".":
			return err
		case entry.IsDir() && (name == "tests" || strings.HasPrefix(entry.Name(), ".")):
			return fs.SkipDir
		case entry.IsDir() || strings.HasPrefix(entry.Name(), "."):
			return nil
		}
		text, err := fs.ReadFile(module, name)
		fmt.Fprintf(sum, "%x  %s\n", sha256.Sum256(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))), name)
		return err
	})
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%.16x", sum.Sum(nil))
}

// isUneditedCopy reports whether a directory has a module as any release has copied it.
func isUneditedCopy(dir, name string) bool {
	sum := fingerprint(os.DirFS(dir))
	if sum == "" {
		return false
	}
	versions, _ := fs.Glob(Shipped(), name+"@*")
	return releasedCopies[sum] == name || slices.ContainsFunc(append(versions, name), func(version string) bool {
		files, _ := fs.Sub(Shipped(), version)
		return fingerprint(files) == sum
	})
}

// Adoption is the change from copied modules to those of the program.
type Adoption struct {
	Files            []File
	Replaced, Edited []string // directories
}

// Adopt returns the files of a configuration in which the calls of unedited copies have got sources with versions.
func Adopt(dir string) (a Adoption, err error) {
	a.Files, err = editCalls(dir, func(call copies.Call) {
		source := call.Source()
		m, unknown := FindModule(path.Base(source))
		isCopy := unknown == nil && m.Block == "" && strings.HasPrefix(source, ".") && strings.HasSuffix(source, "/modules/"+m.Name)
		switch {
		case !isCopy:
		case !isUneditedCopy(filepath.Join(dir, filepath.FromSlash(source)), m.Name):
			a.Edited = append(a.Edited, source)
		default:
			a.Replaced = append(a.Replaced, source)
			call.SetSource(m.Source())
			if m.Name == Replicated {
				call.Add("name", Quote(m.ObjectName))
				call.Add("members", "3")
			}
		}
	})
	return a, err
}

// addArchive connects a call of the PostgreSQL module to archive.hcl. An image of the user may lack pgBackRest.
func addArchive(call copies.Call) {
	if call.Source() == "berth:postgresql" && !call.Has("copy_of") && !call.Has("image") {
		call.Add("archive", "local.archive")
	}
}

// ConnectArchive returns the files of a configuration whose databases have got an archive.
func ConnectArchive(dir string) ([]File, error) { return editCalls(dir, addArchive) }

// editCalls returns the files of a directory that an edit of their module blocks changes, in their own encodings.
func editCalls(dir string, change func(copies.Call)) (changed []File, _ error) {
	project := os.DirFS(dir)
	names, _ := fs.Glob(project, "[^.]*.hcl") // the pattern is valid
	for _, name := range names {
		original, err := hcl.ReadFile(filepath.Join(dir, name))
		if err != nil {
			return nil, err
		}
		text, err := textfile.Plain(original)
		if err != nil {
			continue // the evaluation reports it, with its place
		}
		edited, err := copies.EditCalls(name, text, change)
		if err != nil || bytes.Equal(edited, text) {
			continue
		}
		if edited, err = format(name, edited); err != nil {
			return nil, err
		}
		changed = append(changed, File{name, textfile.Encode(edited, original)})
	}
	return changed, nil
}
