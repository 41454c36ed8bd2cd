package config

import (
	"errors"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/version"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/lsp"
	"github.com/berthdev/berth/hcl/modules"
)

// LspCmd is `berth lsp`.
type LspCmd struct {
	VariableFlags
	Stdio bool `hidden:"" help:"Accepted for editors that always pass it."`
}

// Run serves the editor on standard input and output. It fetches nothing: missing modules are
// errors with a hint.
func (c *LspCmd) Run(s *cli.Session) error {
	err := lsp.Serve(s.Ctx, s.Stdin, display.Raw(s.Stdout), lsp.Options{
		Load: func(dir string) hcl.Options {
			o := Options(s, c.VariableFlags)
			store := newStore(s, dir, modules.Kept)
			o.Modules, o.Types = store.Find, store.Type
			return o
		},
		Version: version.Current, Log: s.Stderr,
	})
	if errors.Is(err, lsp.ErrEnded) {
		return cli.ExitCode(cli.ExitError) // the editor has ended
	}
	return err
}

// SchemaCmd is `berth schema`.
type SchemaCmd struct{}

// Run prints the schema for editors.
func (c *SchemaCmd) Run(s *cli.Session) error {
	_, err := s.Stdout.Write(object.Schema())
	return err
}
