package funcs

import (
	"cmp"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/go-cty-funcs/cidr"
	"github.com/hashicorp/go-cty-funcs/collection"
	"github.com/hashicorp/go-cty-funcs/crypto"
	"github.com/hashicorp/go-cty-funcs/encoding"
	"github.com/hashicorp/go-cty-funcs/uuid"
	"github.com/hashicorp/hcl/v2/ext/tryfunc"
	ctyyaml "github.com/zclconf/go-cty-yaml"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/function"
	"github.com/zclconf/go-cty/cty/function/stdlib"

	"github.com/berthdev/berth/hcl/internal/limit"
	"github.com/berthdev/berth/hcl/internal/mark"
)

// InDirectory returns Terraform's functions under their names there, except those with different
// results in every run (uuid, bcrypt), which a plan cannot use. Paths are relative to dir; now is
// the result of timestamp(); files may be nil.
func InDirectory(dir string, now time.Time, files *Originals) map[string]function.Function {
	return functionsOn(directoryFiles{dir, files}, now, files)
}

// InType is like InDirectory for a resource type, which has no clock and reads only its own files.
func InType(stored map[string][]byte, files *Originals) map[string]function.Function {
	return functionsOn(storedFiles(stored), time.Time{}, files)
}

// functionsOn returns the functions of InDirectory, which read the files of disk.
func functionsOn(disk fileSource, now time.Time, files *Originals) map[string]function.Function {
	f := map[string]function.Function{
		"abs": stdlib.AbsoluteFunc, "ceil": stdlib.CeilFunc, "floor": stdlib.FloorFunc, "log": stdlib.LogFunc, "max": stdlib.MaxFunc,
		"min": stdlib.MinFunc, "parseint": stdlib.ParseIntFunc, "pow": stdlib.PowFunc, "signum": stdlib.SignumFunc, "sum": sumFunc,

		"chomp": stdlib.ChompFunc, "endswith": textTest("suffix"), "format": stdlib.FormatFunc, "formatlist": stdlib.FormatListFunc,
		"indent": stdlib.IndentFunc, "join": stdlib.JoinFunc, "lower": stdlib.LowerFunc, "regex": stdlib.RegexFunc, "regexall": stdlib.RegexAllFunc,
		"replace": replaceFunc, "split": stdlib.SplitFunc, "startswith": textTest("prefix"), "strcontains": textTest("substr"), "strrev": stdlib.ReverseFunc,
		"substr": stdlib.SubstrFunc, "title": stdlib.TitleFunc, "trim": stdlib.TrimFunc, "trimprefix": stdlib.TrimPrefixFunc,
		"trimspace": stdlib.TrimSpaceFunc, "trimsuffix": stdlib.TrimSuffixFunc, "upper": stdlib.UpperFunc,

		"alltrue": allFunc(true), "anytrue": allFunc(false), "chunklist": stdlib.ChunklistFunc, "coalesce": collection.CoalesceFunc,
		"coalescelist": stdlib.CoalesceListFunc, "compact": stdlib.CompactFunc, "concat": stdlib.ConcatFunc, "contains": containsFunc,
		"distinct": stdlib.DistinctFunc, "element": stdlib.ElementFunc, "flatten": stdlib.FlattenFunc, "index": indexFunc, "keys": stdlib.KeysFunc,
		"length": lengthFunc, "lookup": lookupFunc, "matchkeys": matchKeysFunc, "merge": stdlib.MergeFunc, "one": oneFunc, "range": stdlib.RangeFunc,
		"reverse": stdlib.ReverseListFunc, "setintersection": stdlib.SetIntersectionFunc, "setproduct": stdlib.SetProductFunc,
		"setsubtract": stdlib.SetSubtractFunc, "setunion": stdlib.SetUnionFunc, "slice": stdlib.SliceFunc, "sort": stdlib.SortFunc,
		"transpose": transposeFunc, "values": stdlib.ValuesFunc, "zipmap": stdlib.ZipmapFunc,

		"base64decode": base64DecodeFunc, "base64encode": encoding.Base64EncodeFunc, "base64gzip": base64GzipFunc, "base64gunzip": base64GunzipFunc,
		"csvdecode": decoding(csvDecodeFunc, nil), "jsondecode": decoding(stdlib.JSONDecodeFunc, jsonText), "jsonencode": stdlib.JSONEncodeFunc,
		"textdecodebase64": textDecodeBase64Func, "textencodebase64": textEncodeBase64Func, "urlencode": encoding.URLEncodeFunc, "urldecode": urlDecodeFunc,
		"yamldecode": decoding(ctyyaml.YAMLDecodeFunc, yamlText), "yamlencode": ctyyaml.YAMLEncodeFunc,

		"basename": pathFunc(filepath.Base), "dirname": pathFunc(filepath.Dir), "file": textFileFunc(disk, files), "filebase64": encodedFileFunc(disk),

		"formatdate": stdlib.FormatDateFunc, "timeadd": stdlib.TimeAddFunc, "timecmp": timeCmpFunc,
		"timestamp": timestampFunc(now), "plantimestamp": timestampFunc(now),

		"md5": crypto.Md5Func, "rsadecrypt": rsaDecryptFunc, "sha1": crypto.Sha1Func, "sha256": crypto.Sha256Func,
		"sha512": crypto.Sha512Func, "uuidv5": uuid.V5Func,

		"cidrcontains": cidrContainsFunc, "cidrhost": cidrHostFunc, "cidrnetmask": cidrNetmaskFunc, "cidrsubnet": cidrSubnetFunc, "cidrsubnets": cidr.SubnetsFunc,

		"can": attempting(tryfunc.CanFunc), "try": attempting(tryfunc.TryFunc), "type": typeFunc,
		"issensitive": isSensitiveFunc, "nonsensitive": nonSensitiveFunc, "sensitive": sensitiveFunc,
		"tobool": stdlib.MakeToFunc(cty.Bool), "tolist": collectionFunc(cty.List(cty.DynamicPseudoType)), "tomap": collectionFunc(cty.Map(cty.DynamicPseudoType)),
		"tonumber": stdlib.MakeToFunc(cty.Number), "toset": collectionFunc(cty.Set(cty.DynamicPseudoType)), "tostring": stdlib.MakeToFunc(cty.String),
	}
	maps.Copy(f, disk.functions())
	for name, h := range hashes {
		f["file"+name] = fileHashFunc(disk, h)
		if h.base64 {
			f["base64"+name[len("base64"):]] = textHashFunc(h)
		}
	}
	for name, fn := range f {
		fn = withoutPanics(name, fn)
		if slices.Contains(selectors, name) {
			fn = selecting(fn)
		}
		if !slices.Contains(keepsSecrets, name) {
			fn = refusingSecrets(name, fn)
		}
		f[name] = fn
	}
	// Templates can call all functions except the template functions, which prevents endless
	// recursion.
	inner := maps.Clone(f)
	inner["templatefile"], inner["templatestring"] = noTemplate("templatefile"), noTemplate("templatestring")
	f["templatefile"] = templateFileFunc(disk, inner)
	f["templatestring"] = templateStringFunc(inner)
	return f
}

// keepsSecrets are the functions that only move values or concatenate texts, so that the
// placeholders of secrets stay complete.
var keepsSecrets = []string{
	"can", "chunklist", "coalesce", "coalescelist", "concat", "contains", "distinct", "element", "flatten", "format", "formatlist", "join", "keys", "length",
	"lookup", "merge", "one", "reverse", "slice", "tolist", "tomap", "toset", "tostring", "try", "type", "values", "zipmap", "issensitive", "compact",
}

// discreet replaces an error about sensitive arguments, because functions often quote their
// arguments.
func discreet(args []cty.Value, err error) error {
	if err != nil && !errors.Is(err, errCiphertext) && slices.ContainsFunc(args, mark.ContainsSensitive) {
		if refusesCiphertext(err.Error()) {
			return errCiphertext
		}
		return errors.New("it refuses these arguments, and the reason is withheld, for it could show a sensitive value")
	}
	return err
}

// withoutPanics returns a function that reports a wrong argument in one line where fn would panic
// with a stack trace or compute for hours. Library functions do so for null in collections, and for
// negative and very large numbers.
func withoutPanics(name string, fn function.Function) function.Function {
	say := func(args []cty.Value, err error) error {
		var p function.PanicError
		if !errors.As(err, &p) {
			return err
		}
		for i, a := range args {
			a, _ = a.UnmarkDeep()
			switch {
			case a.IsNull():
				return function.NewArgErrorf(i, "it must not be null")
			case a.Type() == cty.Number && a.IsKnown() && a.LessThan(cty.Zero).True():
				return function.NewArgErrorf(i, "it must not be negative")
			case !noNull(a):
				return function.NewArgErrorf(i, "it must not contain null")
			}
		}
		return errors.New("it cannot work with these arguments")
	}
	return function.New(&function.Spec{
		Description: fn.Description(), Params: fn.Params(), VarParam: fn.VarParam(),
		Type: func(args []cty.Value) (cty.Type, error) {
			if err := cmp.Or(checkCiphertexts(name, args), withinLimits(name, args)); err != nil {
				return cty.DynamicPseudoType, err
			}
			t, err := fn.ReturnTypeForValues(args)
			return t, say(args, err)
		},
		Impl: func(args []cty.Value, _ cty.Type) (cty.Value, error) {
			v, err := callComposing(name, fn, args)
			if err == nil && (v.Type() == cty.Number || slices.Contains(decoders, name)) {
				if problem := limit.Exceeded(v); problem != "" {
					return v, errors.New(problem)
				}
			}
			return v, say(args, err)
		},
	})
}

// decoders are the functions that parse numbers in texts.
var decoders = []string{"jsondecode", "yamldecode"}

// noNull reports whether a value contains no null.
func noNull(v cty.Value) bool {
	err := cty.Walk(v, func(_ cty.Path, v cty.Value) (bool, error) {
		if v.IsNull() {
			return false, errors.New("null")
		}
		return true, nil
	})
	return err == nil
}

// refusingSecrets returns a function that refuses placeholders of secrets, with which it would
// compute as if they were the values.
func refusingSecrets(name string, fn function.Function) function.Function {
	allow := func(p function.Parameter) function.Parameter {
		p.AllowMarked, p.AllowUnknown, p.AllowNull, p.AllowDynamicType = true, true, true, true
		p.Type = cty.DynamicPseudoType // fn checks and converts its arguments itself
		return p
	}
	spec := &function.Spec{Description: fn.Description()}
	var types []cty.Type
	for _, p := range fn.Params() {
		types = append(types, p.Type)
		spec.Params = append(spec.Params, allow(p))
	}
	var rest cty.Type
	if v := fn.VarParam(); v != nil {
		rest = v.Type
		p := allow(*v)
		spec.VarParam = &p
	}
	check := func(args []cty.Value) ([]cty.Value, error) {
		if err := checkCiphertexts(name, args); err != nil { // before a conversion fails for another reason
			return nil, err
		}
		out := slices.Clone(args)
		for i, a := range args {
			if a.ContainsMarked() {
				_, marks := a.UnmarkDeep()
				if s := mark.Placeholder(marks); s != "" {
					return nil, function.NewArgErrorf(i, "the value of %s is not known here, so %s() cannot work on it; it can only be put into a string", s, name)
				}
			}
			want := rest
			if i < len(types) {
				want = types[i]
			}
			v, err := convertArg(a, want)
			if err != nil {
				return nil, discreet(args, function.NewArgError(i, err))
			}
			out[i] = v
		}
		return out, nil
	}
	spec.Type = func(args []cty.Value) (cty.Type, error) {
		args, err := check(args)
		if err != nil {
			return cty.DynamicPseudoType, err
		}
		t, err := fn.ReturnTypeForValues(args)
		return t, discreet(args, err)
	}
	spec.Impl = func(args []cty.Value, _ cty.Type) (cty.Value, error) {
		args, err := check(args)
		if err != nil {
			return cty.DynamicVal, err
		}
		v, err := fn.Call(args)
		return v, discreet(args, err)
	}
	return function.New(spec)
}
