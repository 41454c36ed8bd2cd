package buildcontext

import (
	"path"
	"path/filepath"
	"regexp"

	"github.com/berthdev/berth/hcl"
)

var machinesBlock = regexp.MustCompile(`(?m)(^\x{FEFF}?\s*machines|"machines"\s*:)\s*\{`)

// omitMachines marks everything below the directories that declare machines as Berth's own, since they also hold host keys,
// release files and Terraform's outputs. If the context itself is such a directory, only its HCL files are left out.
func (t *tree) omitMachines() {
	omitted := map[string]bool{}
	for _, e := range t.entries {
		if dir := path.Dir(e.path); e.hasMachinesBlock && dir != "." {
			omitted[dir] = mayDeclareMachines(filepath.Join(t.dir, dir))
		}
	}
	if len(omitted) == 0 {
		return
	}
	for _, e := range t.entries { // a directory precedes its contents
		if omitted[path.Dir(e.path)] {
			e.own = true
			omitted[e.path] = true
		}
	}
}

// mayDeclareMachines is also true while a file has a syntax error.
func mayDeclareMachines(dir string) bool {
	_, parsed := hcl.IdentityOf(dir)
	return !parsed || hcl.DeclaresMachines(dir)
}
