package decode

import (
	"bytes"
	"reflect"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
	"github.com/berthdev/berth/hcl/internal/values"
)

// allowed reports whether a marked value can be assigned to a field, and reports the reason if not.
func (d *Decoder) allowed(dst reflect.Value, f form, v cty.Value, marks cty.ValueMarks, src *syntax.Source, at syntax.Span, p *Path) bool {
	if mark.IsSensitive(marks) && f != formSensitive {
		d.Fail(src, at, p, "Sensitive value would be exposed",
			"This value is sensitive, and %s is shown in plans and stored in the clear. Put it into the data of a secret and refer to that: secret.NAME.data.KEY in env or the headers of a check, or a volume { secret = … }.", p)
		return false
	}
	if selves := mark.Selves(marks); len(selves) > 0 && !d.takesSelf(selves, v, src, at, p) {
		return false
	}
	secrets := mark.Secrets(marks)
	if len(secrets) == 0 {
		return true
	}
	if f == formSensitive {
		d.Fail(src, at, p, "Copy of a secret",
			"The value of %s is known only on nodes and cannot be copied into another secret. Refer to that secret where the value is needed, or give both the same variable.", secrets[0])
		return false
	}
	if secrets[0].Binary {
		d.Fail(src, at, p, "Binary value where a string is needed",
			"The value of %s is bytes, and environment variables, headers and passwords are strings. Mount the secret as a volume, or put what is a string into its data.", secrets[0])
		return false
	}
	argument, inCommand := d.argumentAt(p)
	if f != formText && !inCommand {
		d.Fail(src, at, p, "Secret is not allowed here",
			"The value of %s can be used only in the env, command, args, before_stop and exec probes of a container, and in headers, username and password of a check. Use it there, or mount the secret as a volume.", secrets[0])
		return false
	}
	for _, s := range secrets {
		if !object.IsDataKey(s.Key) {
			d.Fail(src, at, p, "Key that is a path",
				"The key %q of the secret %s can only be mounted as a file. To use its value here, name it with letters, digits and -_. only.", s.Key, s.Name)
			return false
		}
		if v.Type() != cty.String || !strings.Contains(v.AsString(), s.String()) {
			d.Fail(src, at, p, "Computation with a secret",
				"The value of %s is not known here: it can be put into a string, \"password=%s\", but nothing can be computed from it.", s, s)
			return false
		}
		if s.Namespace != d.Namespace {
			d.Fail(src, at, p, "Secret of another namespace",
				"%s is in the namespace %q and this object in %q; pods and checks read only secrets of their own namespace.", s.SecretKey, s.Namespace, d.Namespace)
			return false
		}
	}
	if inCommand {
		if !d.hasNoLookalike(v, marks, src, at, p) {
			return false
		}
		d.container.SecretArguments = append(d.container.SecretArguments, argument)
	}
	return true
}

// argumentAt returns the path within its container of an argument that can refer to secrets.
func (d *Decoder) argumentAt(p *Path) (string, bool) {
	if d.container == nil {
		return "", false
	}
	command, ok := strings.CutPrefix(p.up.String(), d.containerAt.String()+".")
	return command + p.step, ok && object.IsCommand(command)
}

// hasNoLookalike checks a text in which the node inserts secrets. It reports plain text that looks like a
// reference, because the node would replace that too.
func (d *Decoder) hasNoLookalike(v cty.Value, marks cty.ValueMarks, src *syntax.Source, at syntax.Span, p *Path) bool {
	text, own := values.Text(v), mark.Secrets(marks)
	for _, k := range object.Text(text).Secrets() {
		referred := slices.ContainsFunc(own, func(m mark.Secret) bool { return m.SecretKey == k }) || d.Copied != nil && d.Copied(k)
		alsoEscaped := strings.Count(text, k.String()) > 1 && bytes.Contains(src.Data[at.Start:at.End], []byte("$"+k.String()))
		if !referred || alsoEscaped {
			x := diag.At(src.Range(at), "Text that looks like a secret",
				"%s is plain text here, but the node would replace it with the value of the secret. To use that value, refer to secret.%s.data.%s, or to a data \"secret\" block for a secret of another stack. To pass the text itself, use a config map with env_from, or an argument that refers to no secret.", k, k.Name, k.Key)
			if _, isArgument := d.argumentAt(p); isArgument {
				d.Report(hcl.Diagnostics{x}, p)
				return false
			}
			// Released configurations may rely on it in env.
			x.Severity, x.Extra = hcl.DiagWarning, diag.About{Address: d.Address, Path: p.String()}
			d.Diags = append(d.Diags, x)
			break
		}
	}
	return true
}

// readsOwnSecrets reports whether a text in a resource type reads only secrets that the type makes.
// Others could be named by a variable: then all who may write an instance could read the secrets of
// its namespace.
func (d *Decoder) readsOwnSecrets(v cty.Value, marks cty.ValueMarks, src *syntax.Source, at syntax.Span, p *Path) bool {
	own := mark.Secrets(marks)
	for _, k := range object.Text(values.Text(v)).Secrets() {
		if !slices.ContainsFunc(own, func(m mark.Secret) bool { return m.SecretKey == k }) {
			d.Fail(src, at, p, "Secret outside the type", "This text names the secret %q, which %s does not make. A type reads only its own secrets; it gets values from outside by sensitive variables.", k.Name, d.ResourceType)
			return false
		}
	}
	return true
}

// openKeys reports whether the keys of a map may be shown, and reports the reason without showing
// them if not. marks are those of the map.
func (d *Decoder) openKeys(f form, elems map[string]cty.Value, marks cty.ValueMarks, src *syntax.Source, at syntax.Span, p *Path) bool {
	if !mark.IsSensitive(marks) || len(elems) == 0 {
		return true
	}
	hidden := &Path{p, "[(sensitive value)]"}
	if f != formSensitive {
		d.allowed(reflect.Value{}, f, cty.NilVal, marks, src, at, hidden)
	} else if _, made := marks[mark.ComputedKeys{}]; made {
		d.Fail(src, at, hidden, "Sensitive key",
			"A key of %s comes from a sensitive value, and the keys of a secret are shown. Put sensitive values behind keys. If the keys are names, say so: { for k in nonsensitive(keys(var.NAME)) : k => var.NAME[k] }.", p)
	} else if !allDataKeys(elems) {
		d.Fail(src, at, hidden, "Invalid key", "A key of %s is invalid. It is not shown, because it comes from a sensitive value. Use letters, digits and -_. in such keys, or declare that they are not secret with nonsensitive(keys(…)).", p)
	} else {
		return true
	}
	d.Bad = append(d.Bad, p.String())
	return false
}

func allDataKeys(elems map[string]cty.Value) bool {
	for k := range elems {
		if !object.IsDataKey(k) {
			return false
		}
	}
	return true
}
