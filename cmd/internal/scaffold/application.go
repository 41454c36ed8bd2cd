package scaffold

import (
	"slices"
	"strings"
)

// Application describes a web server that is built from a Dockerfile.
type Application struct {
	Name       string // of the stack and its namespace
	Dockerfile string // relative to the configuration, with slashes
	Target     string // the stage to build; empty for the final one
	Port       int
	Host       string // empty if there is no ingress
	Env        []Variable
	Storage    Storage
	Migration  *Migration
	OnePod     string // why it cannot run twice; empty if it can
	Modules    []Module
	Server     Server

	Ignored         []string // the patterns of a new .dockerignore; none if there already is one
	NeedsAttributes bool     // there is no .gitattributes
}

// Variable is an environment variable. It is a secret unless it has an expression.
type Variable struct {
	Name       string
	Expression string // in HCL
	Length     int    // of a secret that is to be generated
	Value      string // of a secret that exists
	File       string // that has only this value; empty if it comes from --env-file
}

// Input returns the name of the input variable that has the ciphertext.
func (v Variable) Input() string {
	name := strings.ToLower(v.Name)
	isReserved := slices.Contains([]string{"count", "for_each", "depends_on", "lifecycle"}, name)
	isOfModule := slices.ContainsFunc(modules, func(m Module) bool { return slices.Contains(m.Variables(), name) })
	if isReserved || isOfModule || v.Name != strings.ToUpper(v.Name) { // names may differ only in case
		return "env-" + v.Name
	}
	return name
}

// Storage describes the volume of an application.
type Storage struct {
	Paths        []string
	ImageVolumes bool // it also stores the VOLUME paths of the image
	Shared       bool
	LiveBackup   bool
}

// Exists reports whether the application has a volume.
func (s Storage) Exists() bool { return len(s.Paths) > 0 || s.ImageVolumes }

// IsExclusive reports whether a pod has to stop before another one can start.
func (s Storage) IsExclusive() bool { return s.Exists() && !s.Shared }

// Migration is a command that runs before each release.
type Migration struct {
	Command         []string
	WorkDir         string // empty for that of the image
	KeepsEntrypoint bool
}

// Secrets returns the variables that are secrets.
func (a Application) Secrets() []Variable {
	return slices.DeleteFunc(slices.Clone(a.Env), func(v Variable) bool { return v.Expression != "" })
}

const (
	ignoreComment = "# These files stay out of the image, and a change to them causes no release.\n"
	gitAttributes = `# Every checkout gets the same line endings, so that scripts run in the image and its hash is the same.
* text=auto eol=lf
*.bat eol=crlf
*.cmd eol=crlf

# The hash ignores empty directories, and takes modes and links from git where the file system lacks them.
* berth-portable
`
)

// Files returns the configuration of the application and its modules.
func (a Application) Files() ([]File, error) {
	files, err := a.ModuleFiles(a.Modules)
	if err != nil {
		return nil, err
	}
	if len(a.Ignored) > 0 {
		files = append(files, File{".dockerignore", []byte(ignoreComment + strings.Join(a.Ignored, "\n") + "\n")})
	}
	if a.NeedsAttributes {
		files = append(files, File{".gitattributes", []byte(gitAttributes)})
	}
	main, err := a.Main()
	return append(files, main), err
}

// Main returns the configuration of the application alone.
func (a Application) Main() (File, error) {
	main, err := render("main.hcl", "main.hcl.tmpl", a)
	if err != nil {
		return File{}, err
	}
	files, err := WithCopies([]File{main}, a.Name, a.Host)
	if err != nil {
		return File{}, err
	}
	return files[0], nil
}

// ModuleFiles returns the files of some of the application's modules.
func (a Application) ModuleFiles(modules []Module) ([]File, error) {
	files, err := ModuleFiles(modules, a.Name, a.Server)
	if err != nil {
		return nil, err
	}
	return WithCopies(files, a.Name, a.Host)
}
