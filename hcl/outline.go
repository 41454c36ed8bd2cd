package hcl

import (
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Role is what the berth block of a directory says about its use.
type Role int

// The roles.
const (
	RoleNone     Role = iota // it has no configuration files
	RoleModule               // it has no berth block
	RoleEither               // its berth block has nothing that a module may not have
	RoleStack                // it cannot be a module, or its files cannot be parsed
	RoleMachines             // it declares machines, and nothing of a stack
)

// Outline is what is known of a directory without evaluating it.
type Outline struct {
	Role            Role
	RequiresVersion bool
	// Sources are the real paths of the local directories that its module and resource_type blocks name,
	// whether these have instances or not.
	Sources []string
}

// OutlineOf parses the configuration files of a directory, which is given by its real path.
func OutlineOf(dir string) Outline {
	if sources, wrong := sourcesOf(dir, dir, nil); len(sources)+len(wrong) == 0 {
		return Outline{}
	}
	d := directory{bodies: newRun(dir, Options{}).read()}
	if d.bodies == nil {
		return Outline{Role: RoleStack}
	}
	// A stack with a stray machine block stays a stack. Otherwise its environment would delete it.
	if d.firstMachineBlock() != nil && d.firstStackBlock() == nil {
		return Outline{Role: RoleMachines}
	}
	out := Outline{Role: RoleModule}
	for _, k := range d.blocks("berth") {
		out.Role, out.RequiresVersion = max(out.Role, RoleEither), k.Body.Attr("required_version") != nil
		if slices.ContainsFunc(k.Body.Attrs, func(a syntax.Attribute) bool { return a.Name != "required_version" }) {
			out.Role = RoleStack
		}
	}
	for _, k := range d.blocks("module", string(object.KindResourceType)) {
		for _, source := range sourceChoices(k.Body.Attr("source")) {
			if path, err := filepath.EvalSymlinks(filepath.Join(dir, filepath.FromSlash(source))); err == nil && beside(source) {
				out.Sources = append(out.Sources, path)
			}
		}
	}
	return out
}

// DeclaredTypes returns the names of the resource types that a configuration and its modules declare. It
// evaluates nothing.
func DeclaredTypes(dir string, o Options) (names []string, _ object.Diagnostics) {
	r := newRun(dir, o)
	if bodies := r.read(); bodies != nil {
		if _, ok := r.library(bodies, nil); ok {
			for _, path := range keys(r.lib.dirs) {
				for _, k := range r.lib.dirs[path].blocks(string(object.KindResourceType)) {
					names = append(names, k.Labels...)
				}
			}
		}
	}
	return names, fromHCL(distinct(r.diags), r.files)
}
