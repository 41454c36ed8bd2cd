package funcs

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/hashicorp/hcl/v2"
	"github.com/hashicorp/hcl/v2/hclsyntax"
	"github.com/klauspost/compress/gzip"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
	"github.com/zclconf/go-cty/cty/function"
	"golang.org/x/text/encoding/ianaindex"

	"github.com/berthdev/berth/cluster/textfile"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/limit"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Terraform's functions for texts, times, files and templates that neither cty nor go-cty-funcs
// has.

func convertArg(v cty.Value, t cty.Type) (cty.Value, error) {
	if t == cty.DynamicPseudoType {
		return v, nil
	}
	return convert.Convert(v, t)
}

// texts returns a function with text parameters.
func texts(names []string, result cty.Type, impl func(args []string) (cty.Value, error)) function.Function {
	spec := &function.Spec{Type: function.StaticReturnType(result)}
	for _, n := range names {
		spec.Params = append(spec.Params, function.Parameter{Name: n, Type: cty.String})
	}
	spec.Impl = func(args []cty.Value, _ cty.Type) (cty.Value, error) {
		s := make([]string, len(args))
		for i, a := range args {
			s[i] = a.AsString()
		}
		return impl(s)
	}
	return function.New(spec)
}

func textTest(what string) function.Function {
	test := map[string]func(string, string) bool{"prefix": strings.HasPrefix, "suffix": strings.HasSuffix, "substr": strings.Contains}[what]
	return texts([]string{"str", what}, cty.Bool, func(a []string) (cty.Value, error) { return cty.BoolVal(test(a[0], a[1])), nil })
}

// replaceFunc is replace(), which interprets a pattern between slashes as a regular expression.
var replaceFunc = texts([]string{"str", "substr", "replace"}, cty.String, func(a []string) (cty.Value, error) {
	if inner, ok := patternIn(a[1]); ok {
		re, err := regexp.Compile(inner)
		if err != nil {
			return cty.UnknownVal(cty.String), function.NewArgError(1, err)
		}
		return cty.StringVal(re.ReplaceAllString(a[0], a[2])), nil
	}
	return cty.StringVal(strings.ReplaceAll(a[0], a[1], a[2])), nil
})

// patternIn returns the regular expression between two slashes; false if there is none.
func patternIn(text string) (string, bool) {
	if len(text) < 2 || text[0] != '/' || text[len(text)-1] != '/' {
		return "", false
	}
	return text[1 : len(text)-1], true
}

var urlDecodeFunc = texts([]string{"str"}, cty.String, func(a []string) (cty.Value, error) {
	s, err := url.QueryUnescape(a[0])
	if err != nil {
		return cty.UnknownVal(cty.String), function.NewArgError(0, err)
	}
	return cty.StringVal(s), nil
})

// base64GzipFunc compresses with a library whose version go.mod pins. The output of compress/gzip differs between releases
// of Go, so two clients would undo each other's applies.
var base64GzipFunc = texts([]string{"str"}, cty.String, func(a []string) (cty.Value, error) {
	var b bytes.Buffer
	w := gzip.NewWriter(&b)
	w.ModTime = time.Unix(0, 0) // The header then has no time. The library would write a nonsensical one.
	if _, err := io.WriteString(w, a[0]); err != nil {
		return cty.UnknownVal(cty.String), err
	}
	if err := w.Close(); err != nil {
		return cty.UnknownVal(cty.String), err
	}
	return cty.StringVal(base64.StdEncoding.EncodeToString(b.Bytes())), nil
})

var base64GunzipFunc = texts([]string{"str"}, cty.String, func(a []string) (cty.Value, error) {
	b, err := base64.StdEncoding.DecodeString(a[0])
	if err != nil {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "not base64: %v", err)
	}
	r, err := gzip.NewReader(bytes.NewReader(b))
	if err != nil {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "not gzip: %v", err)
	}
	out, err := io.ReadAll(io.LimitReader(r, limit.MaxText+1))
	switch {
	case err != nil:
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "not gzip: %v", err)
	case len(out) > limit.MaxText:
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "more than %d MiB when unzipped", limit.MaxText>>20)
	case !utf8.Valid(out):
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "the result is not valid UTF-8 text; binary_data takes base64 as it is")
	}
	return cty.StringVal(string(out)), nil
})

var textEncodeBase64Func = texts([]string{"str", "encoding"}, cty.String, func(a []string) (cty.Value, error) {
	e, err := ianaindex.IANA.Encoding(a[1])
	if err != nil || e == nil {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(1, "there is no encoding %q", a[1])
	}
	s, err := e.NewEncoder().String(a[0])
	if err != nil {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "it has characters that %s does not have", a[1])
	}
	return cty.StringVal(base64.StdEncoding.EncodeToString([]byte(s))), nil
})

var textDecodeBase64Func = texts([]string{"str", "encoding"}, cty.String, func(a []string) (cty.Value, error) {
	e, err := ianaindex.IANA.Encoding(a[1])
	if err != nil || e == nil {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(1, "there is no encoding %q", a[1])
	}
	b, err := base64.StdEncoding.DecodeString(a[0])
	if err != nil {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "not base64: %v", err)
	}
	out, err := e.NewDecoder().Bytes(b)
	if err != nil {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "not %s: %v", a[1], err)
	}
	if at := bytes.IndexRune(out, utf8.RuneError); at >= 0 {
		return cty.UnknownVal(cty.String), function.NewArgErrorf(0, "not %s: line %d has bytes that are no character there", a[1], 1+bytes.Count(out[:at], []byte("\n")))
	}
	return cty.StringVal(string(out)), nil
})

var timeCmpFunc = texts([]string{"a", "b"}, cty.Number, func(a []string) (cty.Value, error) {
	var t [2]time.Time
	for i := range t {
		var err error
		if t[i], err = time.Parse(time.RFC3339, a[i]); err != nil {
			return cty.UnknownVal(cty.Number), function.NewArgErrorf(i, "not a time such as 2026-01-02T15:04:05Z")
		}
	}
	return cty.NumberIntVal(int64(t[0].Compare(t[1]))), nil
})

func timestampFunc(now time.Time) function.Function {
	return texts(nil, cty.String, func([]string) (cty.Value, error) {
		if now.IsZero() {
			return cty.UnknownVal(cty.String), errors.New("there is no time in this command")
		}
		return cty.StringVal(now.UTC().Format(time.RFC3339)), nil
	})
}

// hashSpec is a hash function for texts and files.
type hashSpec struct {
	new    func() hash.Hash
	base64 bool
}

var hashes = map[string]hashSpec{
	"md5": {md5.New, false}, "sha1": {sha1.New, false}, "sha256": {sha256.New, false}, "sha512": {sha512.New, false},
	"base64sha256": {sha256.New, true}, "base64sha512": {sha512.New, true},
}

func (h hashSpec) sum(r io.Reader) (cty.Value, error) {
	x := h.new()
	if _, err := io.Copy(x, r); err != nil {
		return cty.UnknownVal(cty.String), err
	}
	if h.base64 {
		return cty.StringVal(base64.StdEncoding.EncodeToString(x.Sum(nil))), nil
	}
	return cty.StringVal(hex.EncodeToString(x.Sum(nil))), nil
}

func textHashFunc(h hashSpec) function.Function {
	return texts([]string{"str"}, cty.String, func(a []string) (cty.Value, error) { return h.sum(strings.NewReader(a[0])) })
}

// fileHashFunc returns a hash function for files of any size.
func fileHashFunc(disk fileSource, h hashSpec) function.Function {
	return texts([]string{"path"}, cty.String, func(a []string) (cty.Value, error) {
		f, err := disk.open(a[0])
		if err != nil {
			return cty.UnknownVal(cty.String), function.NewArgError(0, err)
		}
		defer f.Close()
		v, err := h.sum(f)
		if err != nil {
			return cty.UnknownVal(cty.String), function.NewArgError(0, err)
		}
		return v, nil
	})
}

// template renders a template with the variables in a map.
func template(name string, src []byte, vars cty.Value, functions map[string]function.Function) (cty.Value, error) {
	e, diags := syntax.ParseTemplate(src, name)
	if diags.HasErrors() {
		return cty.DynamicVal, diags
	}
	vars, marks := vars.Unmark()
	if t := vars.Type(); vars.IsNull() || (!t.IsObjectType() && !t.IsMapType()) {
		return cty.DynamicVal, function.NewArgErrorf(1, "the variables of a template are a map")
	}
	known := vars.AsValueMap()
	for _, name := range slices.Sorted(maps.Keys(known)) {
		if !hclsyntax.ValidIdentifier(name) {
			if mark.IsSensitive(marks) { // the names may be sensitive
				name = "(sensitive value)"
			}
			return cty.DynamicVal, function.NewArgErrorf(1, "%q is no name for a variable of a template: names begin with a letter and have letters, digits and underscores", name)
		}
	}
	for _, t := range e.Variables() {
		if _, ok := known[t.RootName()]; !ok {
			r := t.SourceRange()
			hint := ""
			if s, _ := (&syntax.Source{Data: src}).Interpolation(r); s != "" {
				hint = ". " + strings.TrimSuffix(diag.EscapeHint(s), ".")
			}
			return cty.DynamicVal, function.NewArgErrorf(1, "%s:%d: the template uses %q, which is not among its variables%s", r.Filename, r.Start.Line, t.RootName(), hint)
		}
	}
	v, diags := limit.Evaluate(e, &hcl.EvalContext{Variables: known, Functions: functions})
	if at := slices.IndexFunc(diags, aboutCiphertext); at >= 0 {
		return cty.DynamicVal, fmt.Errorf("%s: %w", diags[at].Subject, errCiphertext)
	}
	if diags.HasErrors() {
		return cty.DynamicVal, diags
	}
	return v.WithMarks(marks), nil
}

// templateSpec returns a function for a template's file name or text. If that is sensitive, no
// error quotes it.
func templateSpec(name string, impl func(text string, vars cty.Value) (cty.Value, error)) function.Function {
	call := func(args []cty.Value) (cty.Value, error) {
		if err := checkCiphertexts(name, args); err != nil {
			return cty.DynamicVal, err
		}
		text, marks := args[0].Unmark()
		v, err := impl(text.AsString(), args[1])
		return v.WithMarks(marks), discreet(args[:1], err)
	}
	return function.New(&function.Spec{
		Params: []function.Parameter{{Name: "template", Type: cty.String, AllowMarked: true}, {Name: "vars", Type: cty.DynamicPseudoType, AllowMarked: true, AllowDynamicType: true}},
		Type: func(args []cty.Value) (cty.Type, error) {
			if !args[0].IsKnown() || !args[1].IsKnown() {
				return cty.DynamicPseudoType, nil
			}
			v, err := call(args)
			return v.Type(), err
		},
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) { return call(args) },
	})
}

// noTemplate replaces a template function inside templates.
func noTemplate(name string) function.Function {
	return function.New(&function.Spec{
		VarParam: &anything,
		Type: func([]cty.Value) (cty.Type, error) {
			return cty.DynamicPseudoType, fmt.Errorf("%s cannot be called inside a template, which could then be made of itself", name)
		},
		Impl: func([]cty.Value, cty.Type) (cty.Value, error) { return cty.DynamicVal, nil }, // never called
	})
}

func templateFileFunc(disk fileSource, functions map[string]function.Function) function.Function {
	return templateSpec("templatefile", func(name string, vars cty.Value) (cty.Value, error) {
		src, err := readFrom(disk, name)
		if err != nil {
			return cty.DynamicVal, function.NewArgError(0, err)
		}
		if !utf8.Valid(src) {
			if src, err = textfile.Decode(src); err != nil {
				return cty.DynamicVal, function.NewArgErrorf(0, "%s is not valid UTF-8 text. %s", name, strings.TrimSuffix(err.Error(), "."))
			}
		}
		return template(name, src, vars, functions)
	})
}

func templateStringFunc(functions map[string]function.Function) function.Function {
	return templateSpec("templatestring", func(text string, vars cty.Value) (cty.Value, error) {
		return template("<template>", []byte(text), vars, functions)
	})
}
