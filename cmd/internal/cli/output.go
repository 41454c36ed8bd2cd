package cli

import (
	"fmt"
	"strings"

	"github.com/itchyny/gojq"

	"github.com/berthdev/berth/cmd/internal/view/display"
)

// JSONFlag chooses JSON or YAML as the output format.
type JSONFlag struct {
	JSON   bool   `name:"json" group:"output" help:"Print the output as JSON."`
	Output string `short:"o" complete:"format" placeholder:"FORMAT" group:"output" help:"Output format: json or yaml. berth get also accepts wide and name."`
	Filter string `name:"jq" placeholder:"EXPRESSION" group:"output" help:"Filter the JSON output with a jq expression. Strings are printed without quotes."`
}

// AfterApply sets the encoding of standard output.
func (f *JSONFlag) AfterApply(s *Session) error {
	format, _, _ := strings.Cut(strings.TrimPrefix(f.Output, "="), "=")
	var e display.Encoding
	switch format {
	case "", "json":
	case "yaml":
		e.YAML = true
	case "jsonpath", "jsonpath-as-json", "go-template", "template", "custom-columns":
		return fmt.Errorf("there is no output format %s; --jq takes a jq expression instead: --jq '.items[].meta.name'", format)
	default:
		return fmt.Errorf("%q is not an output format; the formats are json and yaml, and for get also wide and name", f.Output)
	}
	if f.Filter != "" {
		query, err := gojq.Parse(f.Filter)
		if err == nil {
			e.Filter, err = gojq.Compile(query)
		}
		if err != nil {
			return fmt.Errorf("--jq %s: %w", f.Filter, err)
		}
	}
	f.JSON = f.JSON || format != "" || f.Filter != ""
	display.Encode(s.Stdout, e)
	return nil
}
