// Package detect finds out what an application needs, from its Dockerfile, its source and the flags of `berth init`.
// What it knows about frameworks is in two tables, frameworks and conventions. Flags override both. It only reads files,
// and runs none of the application's code.
package detect

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/scaffold"
)

// None is the value with which --volume, --migrate and --with decline their defaults.
const None = "none"

// Request has the flags of `berth init`. Paths are relative to Dir.
type Request struct {
	Dir                string
	Name, Host         string
	Dockerfile, Target string
	Port               int
	Volumes, Secrets   []string
	EnvFile, Migrate   string
	Modules            []scaffold.Module
	OnlyTheseModules   bool

	// ReadBase reads a base image from its registry.
	ReadBase func(image string) (BaseImage, error)
	// Ask is nil without a terminal.
	Ask func(question string) (string, error)
}

// Findings explain a description to the user.
type Findings struct {
	Recognized []string `json:"recognized,omitempty"`
	Assumed    []string `json:"assumed,omitempty"`
	Warnings   []string `json:"warnings,omitempty"`
}

// survey collects the description of an application.
type survey struct {
	Request
	Findings
	app      scaffold.Application
	source   *source
	stage    *stage
	matches  []match           // in the order of frameworks
	imported map[string]string // from EnvFile
}

// Application describes the application in a directory. If only its port or its volumes are unknown, the error names all
// missing flags, and the description still has the variables.
func Application(r Request) (scaffold.Application, Findings, error) {
	s := &survey{Request: r, source: listSource(r.Dir)}
	s.app = scaffold.Application{Name: r.Name, Host: r.Host, Target: r.Target, Modules: slices.Clone(r.Modules)}
	if err := s.readDockerfile(); err != nil {
		return s.app, s.Findings, err
	}
	if err := s.readEnvFile(); err != nil {
		return s.app, s.Findings, err
	}
	s.recognize()
	portErr := s.choosePort()
	storageErr := s.chooseStorage()
	envErr := s.chooseEnv()
	s.chooseMigration()
	s.checkCommand()
	s.chooseReplicas()
	ignoreErr := s.chooseIgnoreFiles()
	return s.app, s.Findings, errors.Join(portErr, storageErr, envErr, ignoreErr)
}

// recognize finds the rows of frameworks that apply, and adds the modules that they need.
func (s *survey) recognize() {
	for _, f := range frameworks {
		lacksRequiredRow := f.requires != "" && !s.has(f.requires)
		yieldsToServer := f.withoutServer && s.hasServer(sqlURL)
		if s.has(f.name) || lacksRequiredRow || yieldsToServer {
			continue
		}
		m, found := s.match(f)
		if !found {
			continue
		}
		isOnlyFallback := slices.ContainsFunc(s.matches, func(other match) bool { return other.name == f.requires && other.file == m.file })
		if !isOnlyFallback && f.warning == "" {
			s.Recognized = append(s.Recognized, fmt.Sprintf("%s (%s)", f.name, m.file))
		}
		s.matches = append(s.matches, m)
		if f.warning != "" {
			s.warn("%s", f.warning)
		}
		if f.note != "" {
			s.assume("%s", f.note)
		}
		module, _ := scaffold.FindModule(f.with)
		if f.with != "" && !s.OnlyTheseModules && !s.hasServer(module.Env) {
			s.app.Modules = append(s.app.Modules, module)
			s.assume("The application needs the module %s (--with none declines it).", module.Name)
		}
	}
}

func (s *survey) has(name string) bool {
	return slices.ContainsFunc(s.matches, func(m match) bool { return m.name == name })
}

// chooseReplicas finds a reason why two pods would not work.
func (s *survey) chooseReplicas() {
	for _, m := range s.matches {
		s.app.OnePod = cmp.Or(s.app.OnePod, m.onePod)
	}
	if s.app.Migration == nil && s.migratesAtStart() {
		s.app.OnePod = cmp.Or(s.app.OnePod, "the start command migrates the database, which two pods would do at once")
	}
	if s.app.Storage.IsExclusive() {
		s.app.OnePod = "the program may lock the files of its volume"
	}
	if s.app.OnePod != "" {
		s.assume("One pod runs, because %s.", s.app.OnePod)
	}
}

// ask repeats a question a few times, until its answer is valid or empty. It returns "" without a terminal.
func (s *survey) ask(question string, check func(answer string) error) (answer string, err error) {
	const attempts = 3
	if s.Ask == nil {
		return "", nil
	}
	prompt := question
	for range attempts {
		answer, err = s.Ask(prompt)
		if answer = strings.TrimSpace(answer); err != nil || answer == "" {
			return "", err
		}
		if err = check(answer); err == nil {
			break
		}
		prompt = fmt.Sprintf("That does not work: %v. %s", err, question)
	}
	return answer, err
}

func (s *survey) assume(format string, args ...any) {
	s.Assumed = append(s.Assumed, fmt.Sprintf(format, args...))
}

func (s *survey) warn(format string, args ...any) {
	s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...))
}

// listOf joins the first names of a list.
func listOf(names []string) string {
	const most = 12
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

func invalid(message, hint string) error {
	return &object.Error{Code: object.CodeInvalid, Message: message, Hint: hint}
}
