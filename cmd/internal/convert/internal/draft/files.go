package draft

import (
	"strings"
)

// The files of a configuration, besides those that config maps read.
const (
	MainFile      = "main.hcl"
	VariablesFile = "variables.hcl"
	SecretsFile   = "secrets.auto.hclvars"
	TestFile      = "main.berthtest.hcl"
)

// Files returns the files of the configuration. source names the input.
func (c *Config) Files(source string) []File {
	var main, variables, secrets strings.Builder
	writeComment(&main, "", "Converted from "+printable(source)+" by berth convert.")
	for _, note := range c.header.comments {
		note.write(&main, "")
	}
	main.WriteByte('\n')
	settings := (&Block{Type: "berth"}).Set("stack", Literal(c.Stack)).Set("namespace", Literal(c.Namespace))
	writeBlocks(&main, append([]*Block{settings}, c.blocks...))

	var declared []*Block
	var values Map
	for _, v := range c.variables {
		declared = append(declared, v.block)
		if v.secret != nil {
			values = append(values, Pair{v.Name, v.secret})
		}
	}
	writeBlocks(&variables, declared)
	values.write(&secrets, "")

	out := []File{{Path: MainFile, Data: []byte(main.String())}}
	if variables.Len() > 0 {
		out = append(out, File{Path: VariablesFile, Data: []byte(variables.String())})
	}
	if secrets.Len() > 0 {
		const warning = "# Do not commit this file. To keep a sensitive value in git, replace it with the output of berth secret encrypt.\n"
		out = append(out, File{Path: SecretsFile, Data: []byte(warning + secrets.String()), Private: true})
	}
	out = append(append(out, File{Path: TestFile, Data: []byte(c.testFile()), Private: c.needs.private}), c.files...)
	for i := range out {
		out[i].Private = out[i].Private || c.withheld
	}
	return out
}

// IsHCL reports whether the file is one of those that Files generates in HCL.
func (f File) IsHCL() bool { return !strings.HasPrefix(f.Path, FilesDir+"/") }

func writeBlocks(out *strings.Builder, blocks []*Block) {
	for i, b := range blocks {
		if i > 0 {
			out.WriteByte('\n')
		}
		b.write(out, "")
	}
}
