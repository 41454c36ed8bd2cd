package object

import (
	"iter"
	"slices"
	"strconv"
)

// Commands yields the container's lists of arguments that can refer to secrets, each with its path
// in the container, such as "args" or "readiness.exec.command".
func (x *Container) Commands() iter.Seq2[string, []string] {
	return func(yield func(string, []string) bool) {
		if !yield(textsOfCommand, x.Command) || !yield(textsOfArgs, x.Args) || !yield(textsOfBeforeStop, x.BeforeStop) {
			return
		}
		for i, p := range []*Probe{x.Readiness, x.Liveness, x.Startup, x.Primary.Probe()} {
			if p != nil && p.Exec != nil && !yield(textsOfProbes[i], p.Exec.Command) {
				return
			}
		}
	}
}

const textsOfBeforeStop = "before_stop"

var textsOfProbes = []string{"readiness.exec.command", "liveness.exec.command", "startup.exec.command", "primary.exec.command"}

// IsCommand reports whether a path in a container is one that Commands can yield.
func IsCommand(path string) bool {
	return path == textsOfCommand || path == textsOfArgs || path == textsOfBeforeStop || slices.Contains(textsOfProbes, path)
}

func argumentPath(command string, i int) string { return command + "[" + strconv.Itoa(i) + "]" }

// SecretsInCommands yields the references to secrets in the container's commands, each with the
// path of its argument, such as args[1].
func (x *Container) SecretsInCommands() iter.Seq2[string, SecretKey] {
	return func(yield func(string, SecretKey) bool) {
		if len(x.SecretArguments) == 0 {
			return
		}
		for command, texts := range x.Commands() {
			for i, text := range texts {
				path := argumentPath(command, i)
				if !slices.Contains(x.SecretArguments, path) {
					continue
				}
				for _, k := range Text(text).Secrets() {
					if !yield(path, k) {
						return
					}
				}
			}
		}
	}
}

// FillArguments returns one of the container's Commands with the values of self and of secrets. The
// function secrets inserts the latter into a text of the argument at a path. Nothing is inserted into an
// inserted value, and the container is not changed.
func (x *Container) FillArguments(command string, self func(Placeholder) string, secrets func(path string, text Text) (string, error)) ([]string, error) {
	var out []string
	for name, texts := range x.Commands() {
		if name == command {
			out = slices.Clone(texts)
		}
	}
	for i := range out {
		path := argumentPath(command, i)
		rest := func(text string) (string, error) {
			if !slices.Contains(x.SecretArguments, path) {
				return text, nil
			}
			return secrets(path, Text(text))
		}
		var err error
		if slices.Contains(x.Placeholders, path) {
			out[i], err = Fill(out[i], self, rest)
		} else {
			out[i], err = rest(out[i])
		}
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}
