package config

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/netip"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/hcl"
)

// CreateFlags are the flags with which `berth init` writes files.
type CreateFlags struct {
	Host string   `placeholder:"HOST" help:"Serve a new configuration at this host name, with a certificate from Let's Encrypt."`
	Port *int     `placeholder:"PORT" help:"Port on which the application of a new configuration serves HTTP. Default: the Dockerfile's EXPOSE."`
	Name string   `placeholder:"NAME" help:"Stack and namespace of a new configuration. Default: the name of the directory."`
	With []string `placeholder:"MODULE" help:"Add a module to a new or existing configuration: postgresql, postgresql-replicated, redis or floating-address. Can be repeated."`
}

// creation is the part of init's result that describes new files.
type creation struct {
	Files     []string `json:"files,omitempty"`
	Kept      []string `json:"existing_modules,omitempty"` // that --with names
	NextSteps []string `json:"next_steps,omitempty"`
}

func (f CreateFlags) describesApplication() bool {
	return f.Host != "" || f.Port != nil || f.Name != ""
}

// create writes a configuration if the directory has only a Dockerfile, and adds the modules of --with.
func (f CreateFlags) create(s *cli.Session, configured bool) (creation, error) {
	modules, err := f.modules()
	if err != nil {
		return creation{}, err
	}
	dockerfile := scaffold.FindDockerfile(s.Flags.Chdir)
	switch {
	case !configured && dockerfile != "":
		return f.createApplication(s, dockerfile, modules)
	case f.describesApplication():
		return creation{}, initError("the directory has no Dockerfile", "Run berth init in the directory of the application's Dockerfile.")
	}
	return addModules(s, modules)
}

// modules returns the modules of --with.
func (f CreateFlags) modules() ([]scaffold.Module, error) {
	var modules []scaffold.Module
	for _, name := range f.With {
		m, err := scaffold.FindModule(name)
		if err != nil {
			return nil, err
		}
		if slices.Contains(modules, m) {
			continue
		}
		for _, other := range modules {
			if m.IsDatabase() && m.Env == other.Env {
				return nil, initError(fmt.Sprintf("the modules %s and %s both provide %s", other.Name, m.Name, m.Env), "Choose one of them.")
			}
		}
		modules = append(modules, m)
	}
	return modules, nil
}

func (f CreateFlags) createApplication(s *cli.Session, dockerfile string, modules []scaffold.Module) (out creation, _ error) {
	app, err := f.application(s.Flags.Chdir, dockerfile)
	if err != nil {
		return out, err
	}
	if f.Name == "" && hasStack(s, app.Name) {
		return out, initError(fmt.Sprintf("the cluster already has a stack %q, whose objects this configuration would replace", app.Name),
			"Choose a name with --name. To replace that stack on purpose, pass its name.")
	}
	app.Modules = modules
	files, err := app.Files()
	if err != nil {
		return out, err
	}
	if err := out.write(s, files, modules); err != nil {
		return out, err
	}
	out.addStep("Review main.hcl, and deploy it: %s apply", berthIn(s))
	if app.Host == "" {
		out.addStep("Try it: berth port-forward -n %s service/web 8080:%d", app.Name, app.Port)
		out.addStep("To publish it, add an ingress: berth explain ingress")
	} else if !slices.Contains(f.With, scaffold.FloatingAddress) {
		out.addStep("Point the DNS record of %s to the ingress nodes.", app.Host)
	}
	if app.HasVolume || slices.ContainsFunc(modules, scaffold.Module.IsDatabase) {
		out.addStep(backupStep)
	}
	return out, nil
}

// hasStack reports whether the current cluster is reachable and has a stack.
func hasStack(s *cli.Session, name string) bool {
	const timeout = 5 * time.Second // init also works offline
	cl, err := s.Connect()
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(s.Ctx, timeout)
	defer cancel()
	_, err = cl.Get(ctx, object.Ref{Kind: object.KindStack, Name: name})
	return err == nil
}

const backupStep = "Unless the cluster already backs up all volumes, add a backup: berth explain backup"

// application checks the flags, and takes what they leave out from the directory.
func (f CreateFlags) application(dir, dockerfile string) (scaffold.Application, error) {
	app := scaffold.Application{Name: cmp.Or(f.Name, nameOfDirectory(dir)), Dockerfile: dockerfile, Host: strings.ToLower(f.Host)}
	if !object.IsName(app.Name) {
		return app, initError(fmt.Sprintf("%q cannot be the name of a stack", app.Name), "Set --name to at most 63 lower-case letters, digits and hyphens.")
	}
	if err := f.checkHost(); err != nil {
		return app, err
	}
	stage, err := scaffold.ReadDockerfile(filepath.Join(dir, dockerfile))
	if err != nil {
		return app, err
	}
	app.HasVolume = stage.HasVolume
	switch {
	case f.Port == nil:
		app.Port, err = stage.Port()
	case *f.Port < 1 || *f.Port > 65535:
		err = initError(fmt.Sprintf("--port %d is not a port", *f.Port), "Use a number from 1 to 65535.")
	default:
		app.Port = *f.Port
	}
	return app, err
}

func (f CreateFlags) checkHost() error {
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

// addModules adds the modules that a configuration does not call yet. The user connects them, because init edits no file.
func addModules(s *cli.Session, modules []scaffold.Module) (out creation, _ error) {
	added, err := out.missingModules(s.Flags.Chdir, modules)
	if err != nil || len(added) == 0 {
		return out, err
	}
	files, err := scaffold.ModuleFiles(added, "")
	if err != nil {
		return out, err
	}
	if err := out.write(s, files, added); err != nil {
		return out, err
	}
	out.addConnectionSteps(added)
	out.addStep("Deploy the configuration: %s apply", berthIn(s))
	if slices.ContainsFunc(added, scaffold.Module.IsDatabase) {
		out.addStep(backupStep)
	}
	return out, nil
}

// missingModules returns the modules that a configuration does not call yet, and records the others.
func (c *creation) missingModules(dir string, modules []scaffold.Module) ([]scaffold.Module, error) {
	existing, _ := hcl.IdentityOf(dir)
	var added []scaffold.Module
	for _, m := range modules {
		if slices.Contains(existing.Blocks, "module."+m.Name) {
			c.Kept = append(c.Kept, m.Name)
			continue
		}
		if taken := nameInUse(existing, m); taken != "" {
			return nil, initError(fmt.Sprintf("the configuration already has %s, so nothing was written", taken),
				fmt.Sprintf("The module %s needs that name. Rename the block, or keep what you have.", m.Name))
		}
		if m.Name == "postgresql-replicated" && slices.Contains(existing.Blocks, "module.postgresql") {
			c.addStep("The new database starts empty. Before you connect to it, move the data of module.postgresql as docs/databases.md describes.")
		}
		added = append(added, m)
	}
	return added, nil
}

func (c *creation) addConnectionSteps(added []scaffold.Module) {
	for _, m := range added {
		if m.IsDatabase() {
			c.addStep("Add this to the env of each container that uses %s: %s", m.Name, m.Connection())
		}
	}
}

// nameInUse returns the address of a block whose name the module needs, or "".
func nameInUse(existing hcl.Identity, m scaffold.Module) string {
	if slices.Contains(existing.Variables, m.Variable()) {
		return "var." + m.Variable()
	}
	for _, kind := range []string{"stateful_set", "daemon_set", "service", "secret", "network_policy"} {
		if address := kind + "." + m.ObjectName; slices.Contains(existing.Blocks, address) {
			return address
		}
	}
	return ""
}

// write creates the files, and generates the passwords of the databases.
func (c *creation) write(s *cli.Session, files []scaffold.File, modules []scaffold.Module) error {
	if err := scaffold.Write(s.Flags.Chdir, files); err != nil {
		return err
	}
	for _, f := range files {
		c.Files = append(c.Files, f.Path)
	}
	c.provideVariables(s, modules)
	return nil
}

// provideVariables generates the passwords that have no value, and asks for the floating address.
// If it cannot generate them, that becomes a step for the user.
func (c *creation) provideVariables(s *cli.Session, modules []scaffold.Module) {
	var variables []string
	for _, m := range modules {
		if m.IsDatabase() {
			variables = append(variables, m.Variable())
		} else {
			c.addStep("Set %s to a free IPv4 address on the switch of the ingress nodes, and point your DNS records to it.", m.Variable())
		}
	}
	if len(variables) == 0 {
		return
	}
	generated, err := GenerateSecrets(s, SecretGeneration{Names: variables})
	if err != nil {
		s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "No passwords were generated", Detail: err.Error()}})
		c.addStep("When you can reach your cluster, generate the passwords: %s secret generate %s", berthIn(s), strings.Join(variables, " "))
	} else if len(generated) > 0 {
		file := filepath.Base(generated[0].File)
		c.Files = append(c.Files, file)
		c.addStep("Commit these files. Only the current cluster can decrypt the passwords in %s.", file)
	}
}

func (c *creation) addStep(format string, args ...any) {
	c.NextSteps = append(c.NextSteps, fmt.Sprintf(format, args...))
}

func (c creation) print(w io.Writer) {
	for _, name := range c.Kept {
		fmt.Fprintf(w, "The configuration already has module.%s, which is unchanged.\n", name)
	}
	if len(c.Files) == 0 {
		return
	}
	for _, file := range slices.Sorted(slices.Values(c.Files)) {
		fmt.Fprintf(w, "  + %s\n", file)
	}
	fmt.Fprintf(w, "Success! %s written.\n", cli.Plural(len(c.Files), "file"))
	c.printSteps(w)
}

func (c creation) printSteps(w io.Writer) {
	fmt.Fprintln(w, "\nNext steps:")
	for i, step := range c.NextSteps {
		fmt.Fprintf(w, "  %d. %s\n", i+1, step)
	}
}

// berthIn returns the beginning of a command for the same directory.
func berthIn(s *cli.Session) string {
	if filepath.Clean(s.Flags.Chdir) == "." {
		return "berth"
	}
	return "berth -C " + display.ShellWord(s.Flags.Chdir)
}

func initError(message, hint string) error {
	return &object.Error{Code: object.CodeInvalid, Message: message, Hint: hint}
}
