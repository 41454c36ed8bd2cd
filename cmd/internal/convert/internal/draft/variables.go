package draft

import (
	"fmt"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// Variable is an input variable of the configuration.
type Variable struct {
	Name string

	block  *Block
	secret Expr // its value in the file of secrets
}

// The types of variables.
const (
	String    Code = "string"
	Number    Code = "number"
	StringMap Code = "map(string)"
	StringSet Code = "set(string)"
)

// Ref returns the reference to the variable.
func (v *Variable) Ref() Code { return Code("var." + v.Name) }

// Variable declares a variable with a default.
func (c *Config) Variable(name string, valueType Code, value Expr) *Variable {
	v := c.declareVariable(name, valueType)
	v.block.attributes = append(v.block.attributes, Pair{"default", value})
	return v
}

// SecretVariable declares a sensitive variable whose value goes to the file of secrets.
func (c *Config) SecretVariable(name, value string) *Variable {
	v := c.declareVariable(name, String)
	v.block.Set("sensitive", True)
	v.secret = Literal(value)
	return v
}

// Ask declares a variable whose value the input does not have. what describes the value.
func (c *Config) Ask(name string, valueType Code, sensitive bool, at *input.Node, what string, args ...any) *Variable {
	v := c.declareVariable(name, valueType)
	v.block.SetIf("sensitive", sensitive)
	c.note(Value, v.block, at, "The variable %s needs a value: %s.", v.Name, fmt.Sprintf(what, args...))
	last := &c.notes[len(c.notes)-1]
	last.Variable, last.Type = v.Name, string(valueType)
	return v
}

func (c *Config) declareVariable(name string, valueType Code) *Variable {
	v := &Variable{Name: c.varNames.take(variableName(name), "_")}
	v.block = (&Block{Type: "variable", Label: v.Name}).Set("type", valueType)
	c.variables = append(c.variables, v)
	return v
}

// Entries returns the data of a secret from a sensitive map, whose keys are not secret.
func (v *Variable) Entries() Code {
	return Code(fmt.Sprintf("{ for key in nonsensitive(keys(%[1]s)) : key => %[1]s[key] }", v.Ref()))
}
