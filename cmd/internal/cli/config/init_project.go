package config

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/cmd/internal/scaffold/detect"
	"github.com/berthdev/berth/cmd/internal/version"
	"github.com/berthdev/berth/hcl"
)

// project collects the files of `berth init --machine`, so that nothing is written unless all flags are valid.
type project struct {
	s        *cli.Session
	previous scaffold.Setup // the flags of an earlier run
	created  []scaffold.File
	replaced []scaffold.File // an earlier run wrote them, and they have not been edited since
	wanted   wantedValues
	// application is nil unless main.hcl is as init writes it.
	application *scaffold.Application
}

// write writes the configurations of the application and the machines. It accesses no cluster.
func (p *project) write(c *InitCmd, out *creation) error {
	s := p.s
	p.previous = scaffold.SetupOf(p.read(scaffold.MachinesFile))
	if err := c.checkHost(); err != nil {
		return err
	}
	if err := p.addApplication(c, out); err != nil {
		return err
	}
	if err := p.addMachines(scaffold.Setup{Host: strings.ToLower(c.Host), Machines: c.Machine}); err != nil {
		return err
	}
	if err := p.checkBinding(); err != nil {
		return err
	}
	printFindings(s, out.Findings)
	if err := scaffold.Write(s.Flags.Chdir, p.created); err != nil {
		return err
	}
	for _, f := range p.replaced {
		if err := p.replace(f); err != nil {
			return err
		}
	}
	for _, f := range slices.Concat(p.created, p.replaced) {
		out.Files = append(out.Files, f.Path)
		fmt.Fprintf(s.Stdout, "Wrote %s.\n", f.Path)
	}
	return nil
}

func (p *project) path(name string) string {
	return filepath.Join(p.s.Flags.Chdir, filepath.FromSlash(name))
}

// read returns nil for a file that is missing or unreadable, which is therefore never replaced.
func (p *project) read(name string) []byte {
	data, _ := os.ReadFile(p.path(name))
	return data
}

func (p *project) has(f scaffold.File) bool { return bytes.Equal(p.read(f.Path), f.Data) }

func (p *project) replace(f scaffold.File) error {
	return durable.Write(p.path(f.Path), 0o644, func(w io.Writer) error {
		_, err := w.Write(f.Data)
		return err
	})
}

// checkBinding refuses to take a configuration away from another cluster.
func (p *project) checkBinding() error {
	dir := p.path(scaffold.MachinesDir)
	application, _ := p.s.Identity()
	machines, _ := hcl.IdentityWith(dir, offlineOptions(p.s, dir))
	if application.Cluster == "" || application.Cluster == machines.Cluster {
		return nil
	}
	return initError(fmt.Sprintf("the configuration is bound to the cluster %s, but %s is not", application.Cluster, dir),
		"To deploy the configuration to these machines from now on, remove cluster from its berth block. For a second cluster, run berth init --machine in an empty directory.")
}

func (p *project) addApplication(c *InitCmd, out *creation) error {
	dir := p.s.Flags.Chdir
	modules, err := c.modules(p.s)
	if err != nil {
		return err
	}
	p.wanted = wantedValues{modules: modules, envFile: c.EnvFile}
	_, configured := hcl.IsStack(dir)
	if _, parsed := hcl.IdentityOf(dir); configured && !parsed {
		p.s.Diagnose(hcl.Check(dir, hcl.Options{})) // it ends with the syntax errors
		return cli.ExitCode(cli.ExitError)
	}
	if !configured && c.wantsApplication(dir) {
		app, findings, err := c.newApplication(p.s, modules)
		if err != nil {
			return err
		}
		out.Findings = findings
		p.wanted.secrets = app.Secrets()
		p.application = &app
		p.created, err = app.Files()
		return err
	}
	added, err := out.missingModules(dir, modules)
	if err != nil {
		return err
	}
	app, unedited := p.uneditedApplication(c.CreateFlags, modules, added)
	p.wanted.secrets = app.Secrets()
	if unedited {
		p.application = &app
		return p.correctApplication(app, added)
	}
	if configured && c.describesApplication() {
		fmt.Fprintln(p.s.Stdout, "The directory already has a configuration, which "+applicationFlags+" do not change.")
	}
	out.addConnectionSteps(added)
	p.created, err = moduleFiles(p.s, added, scaffold.Server{})
	return err
}

// uneditedApplication returns the application of the current flags, and whether main.hcl is as an earlier run wrote it.
// That run may have had another --host, and lacked the added databases.
func (p *project) uneditedApplication(f CreateFlags, modules, added []scaffold.Module) (_ scaffold.Application, unedited bool) {
	f.Host = cmp.Or(f.Host, p.previous.Host)
	request, err := f.request(p.s, modules)
	if err != nil || p.read("main.hcl") == nil {
		return scaffold.Application{}, false
	}
	request.Dockerfile = cmp.Or(request.Dockerfile, p.chosenDockerfile())
	app, _, err := detect.Application(request)
	if err != nil || len(p.previous.Machines) == 0 {
		return app, false
	}
	request.Host = p.previous.Host
	request.Modules = slices.DeleteFunc(slices.Clone(modules), func(m scaffold.Module) bool { return slices.Contains(added, m) })
	earlier, _, err := detect.Application(request)
	if err != nil {
		return app, false
	}
	written, err := earlier.Main()
	return app, err == nil && p.has(written)
}

// chosenDockerfile returns the Dockerfile that main.hcl names, for which an earlier run may have asked, or "".
func (p *project) chosenDockerfile() string {
	if found := regexp.MustCompile(`(?m)^  dockerfile = "(.+)"`).FindSubmatch(p.read("main.hcl")); found != nil {
		return string(found[1])
	}
	return ""
}

// correctApplication leaves the files as a first run with the current flags would.
func (p *project) correctApplication(app scaffold.Application, added []scaffold.Module) error {
	main, err := app.Main()
	if err != nil {
		return err
	}
	if !p.has(main) {
		p.replaced = append(p.replaced, main)
	}
	p.created, err = app.ModuleFiles(added)
	return err
}

func (p *project) addMachines(setup scaffold.Setup) error {
	setup.Host = cmp.Or(setup.Host, p.previous.Host)
	file, err := setup.File(version.Current)
	if err != nil {
		return err
	}
	dir := p.path(scaffold.MachinesDir)
	entries, _ := os.ReadDir(dir) // writing the file reports the error
	isVisible := func(e os.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }
	_, configured := hcl.IsStack(dir)
	// The binding counts as an edit, so flags never replace the machines of an existing cluster.
	earlier, err := p.previous.File(version.Current)
	unedited := err == nil && p.has(earlier)
	switch {
	case p.has(file):
	case unedited:
		p.replaced = append(p.replaced, file)
	case configured:
		return p.checkDeclared(setup)
	case slices.ContainsFunc(entries, isVisible):
		return initError(dir+" already has other files, so nothing was written",
			"Machines need their own directory, because images leave it out. Rename this one, or run berth init --machine in an empty directory.")
	default:
		p.created = append(p.created, file)
	}
	return nil
}

// checkDeclared refuses a new --machine that an edited configuration lacks. Edits take precedence over the original flags.
func (p *project) checkDeclared(setup scaffold.Setup) error {
	dir := p.path(scaffold.MachinesDir)
	declared, err := LoadMachines(p.s, dir, VariableFlags{})
	if err != nil {
		return err
	}
	blocks, err := setup.Blocks()
	if err != nil {
		return err
	}
	for i, block := range blocks {
		found := slices.ContainsFunc(declared.Machines, func(m hcl.Machine) bool { return m.SSH == block.SSH })
		if !found && !slices.Contains(p.previous.Machines, setup.Machines[i]) {
			return initError(fmt.Sprintf("%s has no machine with ssh = %q", dir, block.SSH),
				"Its files have been edited or are bound to a cluster, so init does not replace them. Add or correct the machine block, and run the command again.")
		}
	}
	fmt.Fprintf(p.s.Stdout, "Using the existing machine blocks in %s.\n", dir)
	return nil
}
