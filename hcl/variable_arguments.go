package hcl

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
)

// Undeclared reports the names in shared arguments that none of the configurations declares: an error
// for a --var, and a warning for a line of a file. The configurations were loaded with these arguments.
func Undeclared(arguments []VarArgument, configurations []*Configuration) object.Diagnostics {
	r := newRun(".", Options{})
	r.unconcealed = map[string][]byte{}
	for _, c := range configurations {
		for _, name := range slices.Concat(c.Arguments, keys(c.Variables)) {
			r.variables[name] = &variable{name: name, typ: cty.DynamicPseudoType, sensitive: true}
		}
	}
	for _, a := range arguments {
		a.Shared = false
		r.giveArgument(map[string]given{}, a)
	}
	var out hcl.Diagnostics
	for _, d := range r.diags { // Load has reported the other mistakes
		if name, ok := d.Extra.(undeclaredName); ok {
			d.Detail = fmt.Sprintf("No stack declares a variable %q.%s", name, diag.Hint(string(name), keys(r.variables), "Declare it, or leave it out."))
			out = append(out, d)
		}
	}
	return fromHCL(out, r.files)
}

// undeclaredName is the Extra of a diagnostic about a value for a variable that is not declared.
type undeclaredName string

// giveArgument adds the values of a --var or --var-file.
func (r *run) giveArgument(values map[string]given, a VarArgument) {
	if a.Stream != nil {
		if src, err := a.Stream.Content(); err != nil {
			r.general("Cannot read a variable file", "%s: %v.", a.File, err)
		} else {
			r.giveFile(values, src, variableFile{name: a.File, shared: a.Shared})
		}
		return
	}
	if a.File != "" {
		r.argumentFile(values, a.File, a.Shared)
		return
	}
	name, text, ok := strings.Cut(a.Assignment, "=")
	name = strings.TrimSpace(name)
	switch v := r.variables[name]; {
	case !ok:
		r.general("Invalid --var", "--var takes NAME=VALUE, and %s has no equals sign.", r.describeArgument(a.Assignment))
	case v != nil:
		r.giveText(values, v, text, argumentFrom+name)
	case !a.Shared:
		r.general("No such variable", "--var gives a value to %q, which this configuration does not declare.%s", name, diag.Hint(name, keys(r.variables), "Declare it: variable \""+name+"\" { … }."))
		r.diags[len(r.diags)-1].Extra = undeclaredName(name)
	}
}

// argumentFile reads the file of a --var-file. A relative path that does not exist in the current
// directory is looked up in the configuration's directory.
func (r *run) argumentFile(values map[string]given, file string, shared bool) {
	absent := func(name string) bool {
		_, err := os.Stat(name) // not a read: the file may be a pipe
		return errors.Is(err, fs.ErrNotExist)
	}
	if inDir := filepath.Join(r.dir, file); !filepath.IsAbs(file) && inDir != filepath.Clean(file) && absent(file) {
		if absent(inDir) {
			r.general("Cannot read a variable file", "There is no file %s in the current directory, or in the configuration's directory %s.", file, r.dir)
			return
		}
		file = inDir
	}
	r.readVariableFile(values, file, variableFile{name: file, shared: shared})
}

// describeArgument names a --var argument without an equals sign, which may be a secret value.
func (r *run) describeArgument(text string) string {
	if r.variables[text] != nil {
		return strconv.Quote(text)
	}
	return "one argument"
}
