package config

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/image/registries"
	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/cmd/internal/scaffold/detect"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// ApplicationFlags describe the application of a new configuration.
type ApplicationFlags struct {
	Host       string   `placeholder:"HOST" help:"Serve a new configuration at this host name, with a certificate from Let's Encrypt."`
	Port       *int     `placeholder:"PORT" group:"application" help:"Port on which the application of a new configuration serves HTTP. Default: that of the Dockerfile, its base image or the framework."`
	Name       string   `placeholder:"NAME" help:"Stack and namespace of a new configuration. Default: the name of the directory."`
	Dockerfile string   `placeholder:"FILE" group:"application" help:"Dockerfile that builds the application from this directory. Default: ./Dockerfile, or else the only other one."`
	Target     string   `placeholder:"STAGE" group:"application" help:"Stage of the Dockerfile to build. Default: the final one."`
	Volume     []string `placeholder:"PATH" sep:"none" group:"application" help:"Keep this directory of the container on a volume. PATH:shared lets several pods use it, and none declines the detected directories. Can be repeated."`
	Secret     []string `placeholder:"NAME" group:"application" help:"Set this environment variable to an encrypted random value. Can be repeated."`
	EnvFile    string   `placeholder:"FILE" group:"application" help:"Encrypt the environment variables of this file, and pass them to the application."`
	Migrate    string   `placeholder:"COMMAND" group:"application" help:"Run this command before each release, or none. Default: the migration of the framework."`
}

// applicationFlags names ApplicationFlags in messages.
const applicationFlags = "--host, --port, --volume and the other flags of an application"

func (f ApplicationFlags) describesApplication() bool {
	hasText := cmp.Or(f.Host, f.Name, f.Dockerfile, f.Target, f.EnvFile, f.Migrate) != ""
	return hasText || f.Port != nil || len(f.Volume) > 0 || len(f.Secret) > 0
}

// wantsApplication reports whether a directory without a configuration gets one for an application. Modules and
// machines alone do not cause a search in subdirectories, which may belong to other projects.
func (c *InitCmd) wantsApplication(dir string) bool {
	if c.describesApplication() || detect.FindDockerfile(dir) != "" {
		return true
	}
	return len(c.With) == 0 && len(c.Machine) == 0 && detect.HasDockerfiles(dir)
}

// request checks the flags. Its result asks no questions.
func (f CreateFlags) request(s *cli.Session, modules []scaffold.Module) (detect.Request, error) {
	r := detect.Request{
		Dir: s.Flags.Chdir, Name: cmp.Or(f.Name, nameOfDirectory(s.Flags.Chdir)), Host: strings.ToLower(f.Host),
		Dockerfile: f.Dockerfile, Target: f.Target, Volumes: f.Volume, Secrets: f.Secret, EnvFile: f.EnvFile, Migrate: f.Migrate,
		Modules: modules, OnlyTheseModules: slices.Contains(f.With, detect.None),
		ReadBase: func(image string) (detect.BaseImage, error) { return readBaseImage(s, image) },
	}
	if !object.IsName(r.Name) {
		return r, initError(fmt.Sprintf("%q cannot be the name of a stack", r.Name), "Set --name to at most 63 lower-case letters, digits and hyphens.")
	}
	if f.Port != nil {
		if r.Port = *f.Port; r.Port < 1 || r.Port > 65535 {
			return r, initError(fmt.Sprintf("--port %d is not a port", r.Port), "Use a number from 1 to 65535.")
		}
	}
	return r, f.checkHost()
}

// newApplication takes what the flags leave out from the directory, or asks for it at a terminal.
func (c *InitCmd) newApplication(s *cli.Session, modules []scaffold.Module) (scaffold.Application, detect.Findings, error) {
	r, err := c.request(s, modules)
	if err != nil {
		return scaffold.Application{}, detect.Findings{}, err
	}
	if s.Interactive() && !c.AutoApprove && !c.JSON {
		r.Ask = func(question string) (string, error) { return ask(s, question) }
	}
	return detect.Application(r)
}

func ask(s *cli.Session, question string) (string, error) {
	display.NewPrinter(s.Stderr, s.Style(s.Stderr)).Line(question)
	fmt.Fprint(s.Stderr, "  Enter a value: ")
	answer, err := s.ReadLine()
	if err != nil {
		return "", fmt.Errorf("the question was not answered, so nothing was written: %w", err)
	}
	return strings.TrimSpace(answer), nil
}

func readBaseImage(s *cli.Session, image string) (detect.BaseImage, error) {
	if !mayAskRegistries(s) {
		return detect.BaseImage{}, errors.New("BERTH_PIN_IMAGES turns off requests to registries")
	}
	ctx, cancel := context.WithTimeout(s.Ctx, allImagesTimeout)
	defer cancel()
	answer := registries.Ask(ctx, imageRequestTimeout, nil, []string{image})[image]
	if answer.Config == nil {
		return detect.BaseImage{}, errors.New(cmp.Or(answer.Why, noImageConfig))
	}
	ports := slices.Collect(maps.Keys(answer.ExposedPorts))
	return detect.BaseImage{Ports: ports, Volumes: answer.Config.Volumes, Entrypoint: answer.Entrypoint, WorkDir: answer.WorkingDir}, nil
}

func printFindings(s *cli.Session, f detect.Findings) {
	p := display.NewPrinter(s.Stdout, s.Style(s.Stdout))
	if len(f.Recognized) > 0 {
		p.Line("Recognized: ", strings.Join(f.Recognized, ", "))
	}
	if len(f.Assumed) > 0 {
		p.Line("Assumed:")
		for _, sentence := range f.Assumed {
			p.Line("  - ", sentence)
		}
		p.Line()
	}
	for _, warning := range f.Warnings {
		s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Check this before you deploy", Detail: warning}})
	}
}

func (f ApplicationFlags) checkHost() error {
	if f.Host != "" && !isDomainName(strings.ToLower(f.Host)) {
		return initError(fmt.Sprintf("--host %q is not a name that can get a certificate", f.Host),
			"Write a domain name such as shop.example.com, in ASCII and without a scheme, port or wildcard.")
	}
	return nil
}

func nameOfDirectory(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	words := regexp.MustCompile(`[a-z0-9]+`).FindAllString(strings.ToLower(filepath.Base(dir)), -1)
	return cmp.Or(strings.Join(words, "-"), filepath.Base(dir))
}

func isDomainName(host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || len(host) > 253 {
		return false
	}
	labels := strings.Split(host, ".")
	return len(labels) > 1 && !slices.ContainsFunc(labels, func(label string) bool { return !object.IsName(label) })
}
