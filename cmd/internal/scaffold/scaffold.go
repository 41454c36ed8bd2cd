// Package scaffold creates the files of `berth init`: a first configuration for a Dockerfile, one for machines, and copies
// of the modules. It does not access a cluster.
package scaffold

import (
	"bytes"
	"embed"
	"fmt"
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
	Modules    []Module
}

// Files returns the configuration of the application and its modules.
func (a Application) Files() ([]File, error) {
	files, err := ModuleFiles(a.Modules, a.Name)
	if err != nil {
		return nil, err
	}
	main, err := a.Main()
	return append(files, main), err
}

// Main returns the configuration of the application alone.
func (a Application) Main() (File, error) { return render("main.hcl", "main.hcl.tmpl", a) }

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
