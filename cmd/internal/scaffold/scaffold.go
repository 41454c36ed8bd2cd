// Package scaffold creates the files of `berth init`: a first configuration for a Dockerfile, one for machines, and copies
// of the database modules. It does not access a cluster.
package scaffold

import (
	"bytes"
	"embed"
	"fmt"
	"path"
	"text/template"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

//go:embed modules templates
var embedded embed.FS

// File is a file to create.
type File struct {
	Path string // relative to the configuration, with slashes
	Data []byte
}

// Application describes a web server that is built from a Dockerfile.
type Application struct {
	Name       string // of the stack and its namespace
	Dockerfile string // the file's name
	Port       int
	Host       string // empty if there is no ingress
	HasVolume  bool
	Databases  []Database
}

// Files returns the configuration of the application and its databases.
func (a Application) Files() ([]File, error) {
	files, err := DatabaseFiles(a.Databases, a.Name)
	if err != nil {
		return nil, err
	}
	main, err := a.Main()
	return append(files, main), err
}

// Main returns the configuration of the application alone.
func (a Application) Main() (File, error) { return render("main.hcl", "main.hcl.tmpl", a) }

// Database describes one of the modules.
type Database struct {
	Name         string
	MajorVersion int
	Size         string
	Env          string // the environment variable in which applications expect its URL
}

// FindDatabase returns the module that --with names.
func FindDatabase(name string) (Database, error) {
	switch name {
	case "postgresql", "postgres":
		return Database{Name: "postgresql", MajorVersion: 18, Size: "10Gi", Env: "DATABASE_URL"}, nil
	case "redis":
		return Database{Name: "redis", MajorVersion: 8, Size: "2Gi", Env: "REDIS_URL"}, nil
	}
	return Database{}, invalid(fmt.Sprintf("there is no module %q", name), "Use --with postgresql or --with redis.")
}

// Variable returns the name of the variable with the password.
func (d Database) Variable() string { return d.Name + "_password" }

// Connection returns the entry of a container's env that connects it to the database.
func (d Database) Connection() string { return fmt.Sprintf("%s = module.%s.url", d.Env, d.Name) }

// moduleCall is the input of database.hcl.tmpl.
type moduleCall struct {
	Database
	App string
}

// DatabaseFiles returns a copy of each module, and a file that calls it. The databases accept the pods with that value of
// the label app, or all pods of the namespace if it is empty.
func DatabaseFiles(databases []Database, app string) ([]File, error) {
	var files []File
	for _, d := range databases {
		for _, name := range []string{"main.hcl", "tests/main.hcl", "tests/" + d.Name + hcl.TestSuffix} {
			name = path.Join("modules", d.Name, name)
			data, err := embedded.ReadFile(name)
			if err != nil {
				return nil, err
			}
			files = append(files, File{name, data})
		}
		call, err := render(d.Name+".hcl", "database.hcl.tmpl", moduleCall{d, app})
		if err != nil {
			return nil, err
		}
		files = append(files, call)
	}
	return files, nil
}

// render fills in a template, and formats the result.
func render[T Application | moduleCall | machineList](name, templateName string, input T) (File, error) {
	t, err := template.ParseFS(embedded, "templates/"+templateName)
	if err != nil {
		return File{}, err
	}
	var text bytes.Buffer
	if err := t.Execute(&text, input); err != nil {
		return File{}, err
	}
	data, diags := hcl.FormatSource(name, text.Bytes())
	if diags.HasErrors() {
		return File{}, fmt.Errorf("cannot create %s: %s", name, diags[0].Summary)
	}
	return File{name, data}, nil
}

func invalid(message, hint string) error {
	return &object.Error{Code: object.CodeInvalid, Message: message, Hint: hint}
}
