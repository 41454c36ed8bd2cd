package hcl

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/hashicorp/hcl/v2"

	"github.com/berthdev/berth/hcl/internal/syntax"
)

// sourcesOf returns the configuration files of a directory; shown is the directory's name in
// messages.
func sourcesOf(dir, shown string, unsaved overlay) ([]*syntax.Source, hcl.Diagnostics) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, hcl.Diagnostics{&hcl.Diagnostic{Severity: hcl.DiagError, Summary: "Not a configuration", Detail: err.Error() + "."}}
	}
	var sources []*syntax.Source
	var diags hcl.Diagnostics
	for _, name := range unsaved.names(dir, entries) {
		if !isSource(name) {
			continue
		}
		b, err := unsaved.read(filepath.Join(dir, name))
		if err != nil {
			diags = append(diags, &hcl.Diagnostic{Severity: hcl.DiagError, Summary: "Cannot read a file", Detail: err.Error() + "."})
			continue
		}
		if isBakeFile(name, b) {
			continue
		}
		sources = append(sources, &syntax.Source{Name: filepath.ToSlash(shownPath(shown, name)), Data: b})
	}
	return sources, diags
}

// isSource reports whether a file has the name of a configuration file.
func isSource(name string) bool {
	isHCL := strings.HasSuffix(name, ".hcl") || strings.HasSuffix(name, ".hcl.json")
	hasOtherUse := strings.HasSuffix(name, TestSuffix) || strings.HasSuffix(name, PolicySuffix)
	return isHCL && !hasOtherUse && !ignored(name)
}

var bakeBlock = regexp.MustCompile(`(?m)^\x{FEFF}?(target|group)\s`)

// isBakeFile reports whether a file belongs to docker buildx bake, which often shares a directory with a Dockerfile.
func isBakeFile(name string, text []byte) bool {
	return strings.HasPrefix(name, "docker-bake.") && bakeBlock.Match(text)
}

// shownPath returns the name of a file of the directory for messages.
func shownPath(dir, name string) string {
	if dir == "" || dir == "." {
		return name
	}
	return filepath.Join(dir, name)
}
