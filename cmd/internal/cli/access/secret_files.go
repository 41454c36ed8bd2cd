package access

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// secretFile is a file with ciphertexts, or with the public key of a cluster. Their replacements have the same
// length and are written character by character, which keeps the file's format, encoding and line breaks.
type secretFile struct {
	path              string
	original, updated []byte
	blanked           string           // original, with spaces for what may interrupt a ciphertext
	ciphertexts       []composed.Match // of the cluster
	damaged           []int            // the offsets of others that begin like those
	foreign           int              // the number of ciphertexts of other clusters
}

// maxSecretFile is the size of the largest file that is searched.
const maxSecretFile = 64 << 20

// unsearched are the directories whose files belong to other programs, or are pinned by their hashes.
var unsearched = []string{".berth", ".git", ".hg", ".jj", ".svn", "node_modules"}

// readSecretFiles searches paths, which are relative to dir. It follows symbolic links only if they are among them.
func readSecretFiles(dir string, paths []string, key seal.PublicKey) (files []*secretFile, _ error) {
	if len(paths) == 0 {
		paths = []string{"."}
	}
	seen := map[string]bool{}
	for _, root := range paths {
		if !filepath.IsAbs(root) {
			root = filepath.Join(dir, root)
		}
		root, err := filepath.EvalSymlinks(root)
		if err != nil {
			return nil, err
		}
		err = filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
			switch {
			case info != nil && info.IsDir() && path != root && slices.Contains(unsearched, info.Name()):
				return fs.SkipDir
			case err != nil || seen[path] || info.IsDir():
				return err
			case !info.Mode().IsRegular() || info.Size() > maxSecretFile:
				if path != root {
					return nil
				}
				return &object.Error{Code: object.CodeInvalid, Hint: "Name the text files that have the ciphertexts, or their directory.",
					Message: fmt.Sprintf("%s cannot be searched, because it is not a regular file of at most %d MiB", path, maxSecretFile>>20)}
			}
			seen[path] = true
			content, err := os.ReadFile(path)
			if f := scanSecretFile(path, content, key); f != nil && !isSavedPlan(path) {
				files = append(files, f)
			}
			return err
		})
		if err != nil {
			return nil, err
		}
	}
	return files, nil
}

// isSavedPlan reports whether a file is a plan, whose seal would no longer match after a change.
func isSavedPlan(path string) bool {
	_, err := cli.ReadPlan(path)
	return err == nil
}

// blanks hides the zero bytes of UTF-16 and escaped white space in strings, and keeps all offsets.
var blanks = strings.NewReplacer("\x00", " ", `\n`, "  ", `\r`, "  ", `\t`, "  ", "\\\x00n", "   ", "\\\x00r", "   ", "\\\x00t", "   ", `\`, " ")

// spaced returns an expression that matches a text with white space between its characters.
func spaced(text string) *regexp.Regexp {
	return regexp.MustCompile(strings.Join(strings.Split(text, ""), `\s*`))
}

// scanSecretFile finds the ciphertexts in a file, or updates it if it is a public key. It returns nil for other files.
func scanSecretFile(path string, content []byte, key seal.PublicKey) *secretFile {
	narrow := bytes.ReplaceAll(content, []byte{0}, nil)
	binary := slices.ContainsFunc(narrow, func(b byte) bool { return b < '\t' })
	plain, err := textfile.Plain(content)
	if binary && err != nil || !bytes.Contains(narrow, []byte("berth-")) {
		return nil
	}
	f := &secretFile{path: path, original: content, updated: bytes.Clone(content), blanked: blanks.Replace(string(content))}
	if old, err := seal.ParsePublicKey(string(plain)); err == nil && old.Cluster() == key.Cluster() {
		for _, at := range spaced(old.String()).FindAllStringIndex(f.blanked, -1) {
			f.overwrite(at[0], key.String())
		}
		return f
	}
	start, complete := "berth-encrypted:v1:"+key.Cluster()+":", map[int]bool{}
	for _, m := range composed.Find(f.blanked) {
		if strings.HasPrefix(m.Text, start) {
			f.ciphertexts, complete[m.Start] = append(f.ciphertexts, m), true
		} else {
			f.foreign++
		}
	}
	for _, at := range spaced(start).FindAllStringIndex(f.blanked, -1) {
		if !complete[at[0]] {
			f.damaged = append(f.damaged, at[0])
		}
	}
	if len(f.ciphertexts)+len(f.damaged)+f.foreign == 0 {
		return nil
	}
	return f
}

// overwrite replaces the characters from an offset on with those of an ASCII text, and skips white space.
func (f *secretFile) overwrite(offset int, text string) {
	for i, r := range f.blanked[offset:] {
		if text == "" {
			return
		}
		if !composed.IsSpace(r) {
			f.updated[offset+i], text = text[0], text[1:]
		}
	}
}
