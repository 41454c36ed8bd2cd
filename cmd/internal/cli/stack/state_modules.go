package stack

import (
	"fmt"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/config"
	"github.com/berthdev/berth/hcl"
)

// moduleAddresses returns the addresses of the objects that the configuration of a stack declares in
// modules. The masters store an address only if the object's name does not follow from it, so for
// the others only the configuration knows the module. The result is empty if the directory of -C
// has no valid configuration of that stack.
func moduleAddresses(s *cli.Session, stack string) map[object.Ref]string {
	if id, ok := s.Identity(); !ok || id.Stack != stack {
		return nil
	}
	o := config.Options(s, config.VariableFlags{})
	o.Input, o.Unset = nil, true
	o.ImageRef = nil // addresses do not depend on the sources of images
	cfg, diags := hcl.Load(s.Flags.Chdir, o)
	if diags.HasErrors() {
		return nil
	}
	addresses := map[object.Ref]string{}
	for _, x := range cfg.Objects {
		if strings.HasPrefix(x.Address, "module.") {
			addresses[x.Object.Ref()] = x.Address
		}
	}
	return addresses
}

// address returns the address of an object, with its module as far as that is known.
func (x owned) address(o object.Object) string {
	if inModule := x.inModules[o.Ref()]; inModule != "" && o.Head().Address == "" {
		return inModule
	}
	return o.Head().DeclaredAt()
}

// isInModule reports whether an address lies in a module such as module.db, or in one of its
// instances.
func isInModule(address, module string) bool {
	return strings.HasPrefix(address, module+".") || strings.HasPrefix(address, module+"[")
}

// findAll returns the objects of a module, or the one object at another address.
func findAll(s *cli.Session, x owned, address string) ([]object.Object, error) {
	var found []object.Object
	if strings.HasPrefix(address, "module.") && object.RefAt(address).Kind == "" {
		for _, o := range x.objects {
			if isInModule(x.address(o), address) {
				found = append(found, o)
			}
		}
	}
	if len(found) == 0 {
		o, err := findOwned(s, x, address)
		return []object.Object{o}, err
	}
	if !x.declaresModule(address) {
		fmt.Fprintf(s.Stderr, "Warning: no configuration here declares %s, so only its objects that set a name were found. Check the others with: berth state list\n", address)
	}
	return found, nil
}

// declaresModule reports whether the configuration has objects in a module.
func (x owned) declaresModule(module string) bool {
	for _, address := range x.inModules {
		if isInModule(address, module) {
			return true
		}
	}
	return false
}
