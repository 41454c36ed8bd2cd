package access

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"strings"

	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/textfile"
)

// Limits of the search for ciphertexts, which may begin in a home directory.
const (
	searchedFiles = 20_000
	searchedSize  = 4 << 20
)

// findCiphertexts returns a line for each ciphertext below a directory that is meant for the cluster of a
// public key. It skips hidden directories, links and files that it cannot read.
func findCiphertexts(dir, publicKey string) (found []string) {
	key, err := seal.ParsePublicKey(publicKey)
	if err != nil {
		return nil
	}
	scope := regexp.MustCompile(`berth-encrypted:v1:` + key.Cluster() + `:([a-z0-9*,-]+):([a-z0-9_.,-]+):`)
	root, visited := os.DirFS(dir), 0
	_ = fs.WalkDir(root, ".", func(path string, entry fs.DirEntry, err error) error { // it returns only the function's errors
		switch visited++; {
		case visited > searchedFiles:
			found = append(found, fmt.Sprintf("(The search stopped after %d files.)", searchedFiles))
			return fs.SkipAll
		case err == nil && entry.IsDir() && path != "." && strings.HasPrefix(entry.Name(), "."):
			return fs.SkipDir
		case err == nil:
			text := readSmallText(root, path, entry)
			for _, m := range scope.FindAllSubmatchIndex(text, -1) {
				found = append(found, fmt.Sprintf("%q, line %d: %s in namespace %s", path, 1+bytes.Count(text[:m[0]], []byte("\n")), text[m[4]:m[5]], text[m[2]:m[3]]))
			}
		}
		return nil
	})
	return found
}

// readSmallText returns the content of a regular text file in UTF-8, or nil.
func readSmallText(root fs.FS, path string, entry fs.DirEntry) []byte {
	if info, err := entry.Info(); err != nil || !info.Mode().IsRegular() || info.Size() > searchedSize {
		return nil
	}
	text, err := fs.ReadFile(root, path)
	if err == nil {
		text, err = textfile.Plain(text)
	}
	if err != nil {
		return nil
	}
	return text
}
