package hcl

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/values"
)

// A ciphertext of berth secret encrypt is a string like any other until it reaches a sensitive value of a
// secret or an instance. There it becomes Sensitive.Encrypted, which only the masters can read.

// takeCiphertexts marks the sensitive values of a decoded object that are ciphertexts, and reports those
// that the masters would refuse.
func (r *run) takeCiphertexts(d *declaration, in *instance, work *decode.Decoder) {
	secret, ok := in.object.(object.Confidential)
	if !ok {
		return
	}
	refuse := func(key, text string, err error) {
		path := sensitivePath(secret, key)
		mistake := diag.At(d.src.Range(d.blk.Locate(path)), "Invalid encrypted value", "The value of %q%s %v.", key, r.originOf(text), err)
		mistake.Extra = diag.About{Address: in.address, Path: path}
		work.Diags = append(work.Diags, mistake)
	}
	for key, v := range secret.SensitiveValues() {
		if text, _ := v.Reveal(); r.resource == nil && isFromSOPS(text) {
			refuse(key, "", errors.New("is still encrypted by SOPS. Pass the decrypted file as variables: --var-file <(sops --decrypt FILE)"))
		}
	}
	if !hasEncryptedValues(secret) {
		return
	}
	named := !in.unnamed && !slices.Contains(work.Bad, "namespace")
	in.object = secret.ReplaceSensitive(func(key string, v object.Sensitive) object.Sensitive {
		text, _ := v.Reveal()
		if !object.HasCiphertext(text) {
			return v
		}
		canonical, err := canonicalText(secret, key, text, func(c object.Ciphertext) (string, error) {
			if r.resource != nil {
				return "", errors.New("is a ciphertext in the files of a resource type. Pass it to a sensitive variable of the instance")
			}
			if !named {
				return c.String(), nil
			}
			return c.String(), c.Scope.Allows(secret.Ref())
		})
		if err != nil {
			if len(composed.Find(text)) > 1 {
				text = "" // the place of the first ciphertext may not be that of the mistake
			}
			refuse(key, text, err)
		}
		return object.Sensitive{Encrypted: canonical}
	})
}

// canonicalText returns a sensitive value with ciphertexts as the masters get it, after check has accepted each.
func canonicalText(o object.Confidential, key, text string, check func(object.Ciphertext) (string, error)) (string, error) {
	if secret, ok := o.(*object.Secret); ok {
		v, err := composed.Parse(secret, key, mark.UnbindCiphertexts(text))
		if err == nil {
			_, err = v.Fill(check)
		}
		return v.String(), err
	}
	v, err := values.FromJSON(object.Value(text))
	if err != nil {
		return "", err
	}
	v = mark.EditCiphertexts(v, func(text string) string {
		parts := composed.Split(mark.UnbindCiphertexts(text))
		if parts.Whole() {
			if len(parts[0].Encodings) > 0 {
				err = errors.New("has a ciphertext that was passed to trimspace or chomp. Pass the ciphertext alone, and trim the value in the resource type")
			}
			return parts[0].Text
		}
		if len(parts) > 1 || parts[0].Encrypted {
			err = errors.New("has a ciphertext inside a longer string, which only a secret can have. Pass the ciphertext alone, and build the string in the resource type")
		}
		return text
	})
	if err != nil {
		return "", err
	}
	return object.ReplaceCiphertexts(o.Ref(), string(values.ToJSON(v, cty.DynamicPseudoType)), check)
}

// isFromSOPS reports whether a text has a value of a file that SOPS has encrypted. A whole file, which has the
// metadata of SOPS, may be meant for a pod that decrypts it.
func isFromSOPS(text string) bool {
	return sopsValue.MatchString(text) && !strings.Contains(text, "lastmodified")
}

// sensitivePath returns the path of the attribute that has a sensitive value.
func sensitivePath(o object.Confidential, key string) string {
	switch {
	case o.Ref().Kind.Type() != "":
		return key
	case slices.Contains(object.BinaryKeys(o), key):
		return fmt.Sprintf("binary_data[%q]", key)
	}
	return fmt.Sprintf("data[%q]", key)
}

// longWord matches the pieces of a ciphertext that identify it: all payloads begin with the same 42 characters.
var longWord = regexp.MustCompile(`[\w-]{48,}`)

// originOf returns " (from FILE:LINE)" for the place in a variable file that has a ciphertext, or "".
func (r *run) originOf(text string) string {
	for _, word := range longWord.FindAllString(text, 8) {
		var places []string
		for name, data := range r.configuration().unconcealed {
			if at := bytes.Index(data, []byte(word)); at >= 0 && bytes.Count(data, []byte(word)) == 1 {
				places = append(places, fmt.Sprintf(" (from %s:%d)", name, 1+bytes.Count(data[:at], []byte("\n"))))
			}
		}
		if len(places) == 1 {
			return places[0]
		}
	}
	return ""
}

// hasEncryptedValues reports whether an object has sensitive values that have not been decrypted.
func hasEncryptedValues(o object.Confidential) bool {
	for _, v := range o.SensitiveValues() {
		if text, _ := v.Reveal(); object.HasCiphertext(cmp.Or(text, v.Encrypted)) {
			return true
		}
	}
	return false
}

// withoutCiphertexts returns the variable of an instance as its type gets it where there are no masters. Its
// ciphertexts are unknown, or have stand-ins if complete objects are needed, as for the plan of a test.
func withoutCiphertexts(v cty.Value, standIns bool) cty.Value {
	out, _ := cty.Transform(v, func(_ cty.Path, e cty.Value) (cty.Value, error) { // which returns no error
		switch {
		case e.Type() != cty.String || !mark.ContainsCiphertext(e):
			return e, nil
		case standIns:
			return cty.StringVal("Stand-in/" + object.Digest(e.AsString())), nil
		}
		return cty.UnknownVal(cty.String), nil
	})
	return out
}
