package agent

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// insertSecrets returns a text of a container with the values of the secrets that it refers to. where names
// the text in errors.
func insertSecrets(c *object.Container, contents map[string]object.Revealed, where string, text object.Text) (string, error) {
	v, missing, ok := text.Expand(func(s object.SecretKey) (string, bool) {
		v, ok := contents["secret/"+s.Name].Data[s.Key]
		return v, ok
	})
	if !ok {
		return "", object.Errorf(object.CodeInvalid, object.Ref{}, "container %s: %s refers to key %q of secret %q, which does not exist", c.Name, where, missing.Key, missing.Name)
	}
	return v, nil
}

// arguments returns one of the container's commands, such as "before_stop", with the values of secrets that
// the current attempt was started with. For an adopted attempt it asks the masters, if the command needs any.
func (r *runner) arguments(ctx context.Context, command string, self func(object.Placeholder) string) ([]string, error) {
	return r.c.FillArguments(command, self, func(path string, text object.Text) (string, error) {
		r.w.mu.Lock()
		contents := r.contents
		r.w.mu.Unlock()
		if contents == nil {
			var err error
			if contents, err = r.w.readContents(ctx); err != nil {
				return "", err
			}
		}
		return insertSecrets(r.c, contents, path, text)
	})
}

// programOf returns the program of a command as the template has it, without the values of secrets.
func (r *runner) programOf(command string) string {
	if texts := maps.Collect(r.c.Commands())[command]; len(texts) > 0 {
		return texts[0]
	}
	return command
}

// withoutSecrets returns an error of the runtime whose message has no secret from the container's command line.
func (r *runner) withoutSecrets(ctx context.Context, err error) error {
	if !slices.ContainsFunc(r.c.SecretArguments, func(path string) bool { return strings.HasPrefix(path, "command[") || strings.HasPrefix(path, "args[") }) {
		return err
	}
	return &maskedError{message: r.w.masker(ctx)(err.Error()), cause: err}
}

type maskedError struct {
	message string
	cause   error
}

func (e *maskedError) Error() string { return e.message }
func (e *maskedError) Unwrap() error { return e.cause }
