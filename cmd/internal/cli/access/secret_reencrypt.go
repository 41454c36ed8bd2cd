package access

import (
	"bytes"
	"fmt"
	"io"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// SecretReencryptCmd is `berth secret reencrypt`.
type SecretReencryptCmd struct {
	cli.JSONFlag
	Paths  []string `arg:"" optional:"" name:"path" complete:"file" help:"Files, or directories to search. Default: the current directory, or that of --chdir."`
	DryRun bool     `help:"List the files that would change, and write nothing."`
}

// Help returns the details for --help.
func (SecretReencryptCmd) Help() string {
	return "Run it after berth keyring rotate --public-key --keep-old-keys, and before the old key is retired. " +
		"The masters encrypt each value for the same namespaces and objects as before, and never return it.\n\n" +
		"Only the ciphertexts of the current cluster and the files with its public key change. Every other byte stays as it is."
}

// reencryptResult is the JSON output of reencrypt.
type reencryptResult struct {
	Files       []string           `json:"files"` // those that change
	Reencrypted int                `json:"reencrypted"`
	Current     int                `json:"current"`
	Foreign     int                `json:"other_clusters"`
	Diagnostics object.Diagnostics `json:"diagnostics,omitempty"`
}

// Run replaces the ciphertexts that the masters can decrypt, and reports the others.
func (c *SecretReencryptCmd) Run(s *cli.Session) error {
	key, err := clusterKey(s)
	if err != nil {
		return err
	}
	files, err := readSecretFiles(s.Flags.Chdir, c.Paths, key)
	if err != nil {
		return err
	}
	answers, err := reencryptAll(s, files)
	if err != nil {
		return err
	}
	out := reencryptResult{Files: []string{}}
	for _, f := range files {
		if out.update(f, answers); bytes.Equal(f.updated, f.original) {
			continue
		}
		if out.Files = append(out.Files, f.path); !c.DryRun {
			if err := durable.Write(f.path, 0o644, func(w io.Writer) error { _, err := w.Write(f.updated); return err }); err != nil {
				return err
			}
		}
	}
	if c.JSON {
		err = s.JSON(out)
	} else {
		out.print(s, c.DryRun)
	}
	if err == nil && out.Diagnostics.HasErrors() {
		return cli.ExitCode(cli.ExitError)
	}
	return err
}

// reencryptAll returns the masters' answer for each ciphertext. Equal ciphertexts stay equal.
func reencryptAll(s *cli.Session, files []*secretFile) (map[string]client.Reencrypted, error) {
	cl, err := s.Connect()
	if err != nil {
		return nil, err
	}
	var texts []string
	for _, f := range files {
		for _, m := range f.ciphertexts {
			texts = append(texts, m.Text)
		}
	}
	slices.Sort(texts)
	answers := map[string]client.Reencrypted{}
	const batch = 32 // so many of the largest ciphertexts fit into a request
	for some := range slices.Chunk(slices.Compact(texts), batch) {
		values, err := cl.Reencrypt(s.Ctx, some)
		if err != nil {
			return nil, err
		}
		for i, text := range some {
			answers[text] = values[i]
		}
	}
	return answers, nil
}

// update puts the new ciphertexts into a file's content, and counts them.
func (r *reencryptResult) update(f *secretFile, answers map[string]client.Reencrypted) {
	fail := func(offset int, detail string) { // without a range, whose line may have plain secrets
		r.Diagnostics = append(r.Diagnostics, object.Diagnostic{Severity: object.SeverityError, Summary: "Cannot encrypt a value again",
			Detail: fmt.Sprintf("%s:%d: %s", f.path, 1+bytes.Count(f.original[:offset], []byte("\n")), detail)})
	}
	r.Foreign += f.foreign
	for _, offset := range f.damaged {
		fail(offset, "The ciphertext is incomplete, or is interrupted by something other than white space. Write it in one piece, or remove it.")
	}
	for _, m := range f.ciphertexts {
		switch a := answers[m.Text]; {
		case a.Error != "":
			fail(m.Start, a.Error)
		case len(a.Ciphertext) != len(m.Text):
			fail(m.Start, "The ciphertext was made by another program. Encrypt the plain value with berth secret encrypt.")
		case a.Ciphertext == m.Text:
			r.Current++
		default:
			f.overwrite(m.Start, a.Ciphertext)
			r.Reencrypted++
		}
	}
}

func (r *reencryptResult) print(s *cli.Session, dryRun bool) {
	for _, file := range r.Files {
		fmt.Fprintf(s.Stdout, "  ~ %q\n", file)
	}
	verb := "Encrypted"
	if dryRun {
		verb = "Would encrypt"
	}
	fmt.Fprintf(s.Stdout, "%s %s again. Unchanged: %d with the current key, %d of other clusters.\n", verb, cli.Plural(r.Reencrypted, "value"), r.Current, r.Foreign)
	if len(r.Files) > 0 && !dryRun {
		fmt.Fprintln(s.Stdout, "Commit these files. Earlier commits and other branches can be deployed until the old key is retired.")
	}
	s.Diagnose(r.Diagnostics)
}
