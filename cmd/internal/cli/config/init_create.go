package config

import (
	"context"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/cmd/internal/scaffold/detect"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/hcl"
)

// CreateFlags are the flags with which `berth init` writes files.
type CreateFlags struct {
	ApplicationFlags
	With        []string `placeholder:"MODULE" help:"Add a module to a new or existing configuration: postgresql, postgresql-replicated (the same with three members), mariadb, redis, floating-address, notification, or backup=URL with the URL of an S3 bucket. none declines the detected databases. Can be repeated."`
	CopyModules bool     `help:"Copy the modules of --with into the directory modules, where you can edit them. Edited copies get no fixes."`
}

// creation is the part of init's result that describes new files.
type creation struct {
	Files     []string `json:"files,omitempty"`
	Kept      []string `json:"existing_modules,omitempty"` // that --with names
	NextSteps []string `json:"next_steps,omitempty"`
	detect.Findings
}

// create writes the configuration of a new application, or else adds the modules of --with.
func (c *InitCmd) create(s *cli.Session, isApplication bool) (creation, error) {
	modules, err := c.modules(s)
	if err != nil {
		return creation{}, err
	}
	if isApplication {
		return c.createApplication(s, modules)
	}
	return addModules(s, modules)
}

// findModule asks for the location of a new backup at a terminal.
func findModule(s *cli.Session, name string) (scaffold.Module, error) {
	m, err := scaffold.FindModule(name)
	if name != scaffold.Backup || !s.Interactive() || slices.Contains(hcl.Addresses(s.Flags.Chdir), m.Address()) {
		return m, err
	}
	location, err := ask(s, "What is the URL of the backup's S3 bucket, such as https://s3.example/backups?")
	if err != nil || location == "" {
		return m, err
	}
	return scaffold.FindModule(name + "=" + location)
}

// modules returns the modules of --with.
func (f CreateFlags) modules(s *cli.Session) ([]scaffold.Module, error) {
	var modules []scaffold.Module
	for _, name := range f.With {
		if name == detect.None {
			continue
		}
		m, err := findModule(s, name)
		if err != nil {
			return nil, err
		}
		m.Copied = f.CopyModules && m.Block == ""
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

func (c *InitCmd) createApplication(s *cli.Session, modules []scaffold.Module) (out creation, _ error) {
	app, findings, err := c.newApplication(s, modules)
	if err != nil {
		return out, err
	}
	replaces := hasStack(s, app.Name)
	if replaces && c.Name == "" {
		return out, initError(fmt.Sprintf("the cluster already has a stack %q, whose objects this configuration would replace", app.Name),
			"Choose a name with --name. To replace that stack on purpose, pass its name.")
	}
	out.Findings = findings
	if replaces {
		out.Warnings = append(out.Warnings, fmt.Sprintf("The cluster already has the stack %q, which this configuration replaces. For a second site, delete the new files, and choose another --name.", app.Name))
	}
	app.Server = largestServer(s)
	files, err := app.Files()
	if err != nil {
		return out, err
	}
	if err := out.write(s, files, wantedValues{app.Modules, app.Secrets(), c.EnvFile}, app.Modules); err != nil {
		return out, err
	}
	out.addStep("Review main.hcl, and deploy it: %s apply", berthIn(s))
	if app.Host == "" {
		out.addStep("Try it: berth port-forward -n %s service/web 8080:%d", app.Name, app.Port)
		out.addStep("To publish it, add an ingress: berth explain ingress")
	} else if !slices.Contains(c.With, scaffold.FloatingAddress) {
		out.addStep("Point the DNS record of %s to the ingress nodes.", app.Host)
	}
	if app.Storage.Exists() || slices.ContainsFunc(app.Modules, scaffold.Module.IsDatabase) {
		out.suggestBackup(s)
	}
	return out, nil
}

// offlineTimeout limits a question to the cluster, because init also works without one.
const offlineTimeout = 5 * time.Second

// hasStack reports whether the current cluster is reachable and has a stack.
func hasStack(s *cli.Session, name string) bool {
	cl, err := s.Connect()
	if err != nil {
		return false
	}
	ctx, cancel := context.WithTimeout(s.Ctx, offlineTimeout)
	defer cancel()
	_, err = cl.Get(ctx, object.Ref{Kind: object.KindStack, Name: name})
	return err == nil
}

// suggestBackup is for a configuration with data.
func (c *creation) suggestBackup(s *cli.Session) {
	id, _ := hcl.IdentityOf(s.Flags.Chdir)
	if !slices.ContainsFunc(id.Blocks, func(block string) bool { return strings.HasPrefix(block, "backup.") }) {
		c.addStep("Unless the cluster already backs up all volumes, add a backup: %s init --with backup", berthIn(s))
	}
}

// addModules adds the modules that a configuration does not call yet. The user connects them to the application.
func addModules(s *cli.Session, modules []scaffold.Module) (out creation, _ error) {
	added, err := out.missingModules(s.Flags.Chdir, modules)
	if err != nil {
		return out, err
	}
	files, err := moduleFiles(s, added, largestServer(s))
	if err != nil {
		return out, err
	}
	if err := out.write(s, files, wantedValues{modules: added}, modules); err != nil || len(out.Files) == 0 {
		return out, err
	}
	out.addConnectionSteps(added)
	out.addStep("Deploy the configuration: %s apply", berthIn(s))
	if slices.ContainsFunc(added, scaffold.Module.IsDatabase) {
		out.suggestBackup(s)
	}
	return out, nil
}

// missingModules returns the modules that a configuration does not call yet, and records the others.
func (c *creation) missingModules(dir string, modules []scaffold.Module) ([]scaffold.Module, error) {
	existing, _ := hcl.IdentityOf(dir)
	var added []scaffold.Module
	for _, m := range modules {
		if slices.Contains(existing.Blocks, m.Address()) {
			c.Kept = append(c.Kept, m.Name)
			continue
		}
		if taken := nameInUse(existing, m); taken != "" {
			return nil, initError(fmt.Sprintf("the configuration already has %s, so nothing was written", taken),
				fmt.Sprintf("The module %s needs that name. Rename the block, or keep what you have.", m.Name))
		}
		if m.Name == scaffold.Replicated && slices.Contains(existing.Blocks, "module.postgresql") {
			c.addStep("The new database starts empty. To replicate the data of module.postgresql instead, set members = 3 there.")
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
	for _, variable := range m.Variables() {
		if slices.Contains(existing.Variables, variable) {
			return "var." + variable
		}
	}
	for _, kind := range []string{"stateful_set", "daemon_set", "service", "secret", "network_policy"} {
		if address := kind + "." + m.ObjectName; slices.Contains(existing.Blocks, address) {
			return address
		}
	}
	return ""
}

// write creates the files, pins their modules, and provides the values of their variables. named are all modules of --with.
func (c *creation) write(s *cli.Session, files []scaffold.File, wanted wantedValues, named []scaffold.Module) error {
	if err := scaffold.Write(s.Flags.Chdir, files); err != nil {
		return err
	}
	for _, f := range files {
		c.Files = append(c.Files, f.Path)
	}
	if slices.ContainsFunc(wanted.modules, func(m scaffold.Module) bool { return m.Block == "" && !m.Copied }) {
		if _, err := new(InitCmd).pin(s); err != nil {
			return err
		}
		c.noteFile(hcl.LockFile)
	}
	archive, err := c.addArchive(s, named)
	if err != nil {
		return err
	}
	wanted.modules = slices.Concat(wanted.modules, archive)
	c.provide(s, wanted)
	return nil
}

func (c *creation) addStep(format string, args ...any) {
	c.NextSteps = append(c.NextSteps, fmt.Sprintf(format, args...))
}

func (c creation) print(w io.Writer) {
	for _, name := range c.Kept {
		m, _ := scaffold.FindModule(name)
		fmt.Fprintf(w, "The configuration already has %s, which is unchanged.\n", m.Address())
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
