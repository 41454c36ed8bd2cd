package scaffold

import (
	"fmt"
	"io/fs"
	"strings"
)

// FloatingAddress is the name of the module that gives the ingress nodes one address.
const FloatingAddress = "floating-address"

// Module describes one of the modules.
type Module struct {
	Name       string
	ObjectName string // the default name of its objects

	// Only databases have these fields.
	MajorVersion int
	Size         string
	Env          string // the environment variable in which applications expect its URL
}

// FindModule returns the module that --with names.
func FindModule(name string) (Module, error) {
	switch name {
	case "postgresql", "postgres":
		return Module{Name: "postgresql", ObjectName: "postgresql", MajorVersion: 18, Size: "10Gi", Env: "DATABASE_URL"}, nil
	case "postgresql-replicated":
		return Module{Name: name, ObjectName: "pg", MajorVersion: 18, Size: "10Gi", Env: "DATABASE_URL"}, nil
	case "redis":
		return Module{Name: name, ObjectName: name, MajorVersion: 8, Size: "2Gi", Env: "REDIS_URL"}, nil
	case FloatingAddress:
		return Module{Name: name, ObjectName: name}, nil
	}
	return Module{}, invalid(fmt.Sprintf("there is no module %q", name), "The modules are postgresql, postgresql-replicated, redis and floating-address.")
}

// IsDatabase reports whether the module has a password and a URL.
func (m Module) IsDatabase() bool { return m.Env != "" }

// Variable returns the name of the variable that the call of the module declares. That of a database has its password.
func (m Module) Variable() string {
	name := strings.ReplaceAll(m.Name, "-", "_")
	if m.IsDatabase() {
		return name + "_password"
	}
	return name
}

// Connection returns the entry of a container's env that connects it to a database.
func (m Module) Connection() string { return fmt.Sprintf("%s = module.%s.url", m.Env, m.Name) }

// moduleCall is the input of the templates that call a module.
type moduleCall struct {
	Module
	App string
}

// ModuleFiles returns a copy of each module, and a file that calls it. The databases accept the pods with that value of
// the label app, or all pods of the namespace if it is empty.
func ModuleFiles(modules []Module, app string) ([]File, error) {
	var files []File
	for _, m := range modules {
		source, err := m.source()
		if err != nil {
			return nil, err
		}
		template := m.Name
		if m.IsDatabase() {
			template = "database"
		}
		call, err := render(m.Name+".hcl", template+".hcl.tmpl", moduleCall{m, app})
		if err != nil {
			return nil, err
		}
		files = append(files, source...)
		files = append(files, call)
	}
	return files, nil
}

// source returns all files in the directory of the module.
func (m Module) source() ([]File, error) {
	var files []File
	err := fs.WalkDir(embedded, "modules/"+m.Name, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		data, err := embedded.ReadFile(path)
		files = append(files, File{path, data})
		return err
	})
	return files, err
}
