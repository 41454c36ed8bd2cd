package stack

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// OutputCmd is `berth output`.
type OutputCmd struct {
	cli.JSONFlag
	Raw   bool   `help:"Print a string, number or bool without quotes."`
	Stack string `complete:"stack" placeholder:"NAME" help:"Name of the stack. Default: the stack of the configuration."`
	Name  string `arg:"" optional:"" help:"Name of the output to show. Default: all outputs. With --all, it can be STACK.NAME."`
	ReleaseFlags
}

// Run prints the outputs of the last apply.
func (c *OutputCmd) Run(s *cli.Session) error {
	owner, outputs, err := c.read(s)
	if err != nil {
		return err
	}
	if c.Name == "" {
		if c.JSON {
			return view.OutputsJSON(s.Stdout, outputs)
		}
		return view.Outputs(s.Stdout, outputs, s.Style(s.Stdout))
	}
	out, ok := outputs[c.Name]
	switch {
	case !ok:
		return &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("%s has no output %q", owner, c.Name),
			Hint: object.DidYouMean(c.Name, slices.Sorted(maps.Keys(outputs)))}
	case out.Sensitive:
		return errors.New("the output is sensitive: its value is not stored")
	case c.JSON:
		return s.JSON(out.Value)
	case c.Raw:
		switch v := out.Value.(type) {
		case string:
			_, err := io.WriteString(display.Raw(s.Stdout), v)
			return err
		case bool, float64:
			b, err := json.Marshal(v) // 1000000 and not 1e+06
			if err == nil {
				_, err = s.Stdout.Write(b)
			}
			return err
		}
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the output %q is not a string, number or bool, and --raw prints only those", c.Name), Hint: "Use --json."}
	}
	return view.Output(s.Stdout, out, s.Style(s.Stdout))
}

// read returns the outputs, and whose they are. Those of several stacks are named STACK.NAME.
func (c *OutputCmd) read(s *cli.Session) (owner string, outputs map[string]object.Output, err error) {
	all, err := c.selected(s, c.Stack, true)
	if err != nil {
		return "", nil, err
	}
	if all != nil {
		outputs, err = c.outputsOf(s, all.Members())
		return "the environment", outputs, err
	}
	name, err := stackName(s, c.Stack)
	if err != nil {
		return "", nil, err
	}
	cl, err := s.Connect()
	if err != nil {
		return "", nil, err
	}
	switch stack, err := client.Get[*object.Stack](s.Ctx, cl, object.Ref{Kind: object.KindStack, Name: name}); {
	case err == nil:
		outputs = readableOutputs(s, stack)
	case !object.IsCode(err, object.CodeNotFound):
		return "", nil, err
	case c.Name == "": // the exit code stays 0, as in earlier releases
		s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "No such stack", Detail: fmt.Sprintf("There is no stack %q that you may read.", name)}})
	}
	return "the stack " + name, outputs, nil
}

// outputsOf returns the outputs of several stacks. The requested one needs no stack in its name if only one has it.
func (c *OutputCmd) outputsOf(s *cli.Session, stacks []*object.Stack) (map[string]object.Output, error) {
	outputs := map[string]object.Output{}
	var matches []string
	for _, x := range stacks {
		for name, o := range readableOutputs(s, x) {
			if outputs[x.Name+"."+name] = o; name == c.Name {
				outputs[name], matches = o, append(matches, x.Name+"."+name)
			}
		}
	}
	if len(matches) > 1 {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("several stacks have the output %q", c.Name), Hint: "Choose one: " + strings.Join(matches, ", ")}
	}
	return outputs, nil
}

// readableOutputs returns the outputs of a stack, and warns if the masters have withheld them.
func readableOutputs(s *cli.Session, stack *object.Stack) map[string]object.Output {
	if stack.Status.OutputsHidden {
		s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Outputs are hidden",
			Detail: fmt.Sprintf("You may not read the outputs of the stack %s. An administrator can share them by adding outputs = [%[1]q] to one of your grants.", stack.Name)}})
	}
	return stack.Spec.Outputs
}
