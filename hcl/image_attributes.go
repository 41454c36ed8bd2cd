package hcl

import (
	"cmp"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/mark"
)

var (
	// buildName matches the names of stages, arguments and secrets, which become arguments of the builder.
	buildName    = regexp.MustCompile(`^\w[\w.-]*$`)
	platformName = regexp.MustCompile(`^linux/[a-z0-9_]+(/v[0-9.]+)?$`)
)

// imageDecoder evaluates the attributes of one instance of an image block. Its methods return zero values for
// attributes that are absent, null, unknown or invalid, and record the last two cases in work.
type imageDecoder struct {
	run   *run
	block *imageBlock
	ctx   *hcl.EvalContext
	work  *decode.Decoder
}

func (d imageDecoder) decode(rep repetition) Image {
	r, b := d.run, d.block
	image := Image{
		Stack:         r.stack,
		Address:       b.address + rep.index,
		Range:         rangeAt(b.src.Range(b.at)),
		Context:       d.context(),
		Target:        d.target(),
		Args:          d.table("args"),
		Secrets:       map[string]object.Sensitive{},
		Platforms:     d.platforms(),
		Push:          d.push(),
		Directories:   slices.Concat([]string{r.lib.root}, r.lib.moduleDirs()),
		VariableFiles: r.top().variableFiles,
	}
	image.Dockerfile = d.dockerfile(image.Context)
	image.Repository = cmp.Or(image.Push, object.BuiltImageHost+"/"+r.imagePrefix+repositoryPart(b.name+rep.suffix))
	for name, value := range d.table("secrets") {
		image.Secrets[name] = object.NewSensitive(value)
	}
	return image
}

// fail reports an error at an attribute, or at the block if that lacks the attribute.
func (d imageDecoder) fail(attribute, summary, detail string, args ...any) {
	at := d.block.at
	if a := d.block.body.Attr(attribute); a != nil {
		at = a.ExprAt
	}
	d.work.Fail(d.block.src, at, decode.PathTo(attribute), summary, detail, args...)
}

// value returns an attribute as a value of a type, without marks.
func (d imageDecoder) value(attribute string, t cty.Type) (cty.Value, bool) {
	a := d.block.body.Attr(attribute)
	if a == nil {
		return cty.NilVal, false
	}
	v, ok := d.work.Eval(d.block.src, a, d.ctx, decode.PathTo(attribute))
	if !ok {
		return cty.NilVal, false
	}
	v, marks := v.UnmarkDeep()
	onlyInCluster := mark.ContainsCiphertext(v) || mark.Placeholder(marks) != ""
	confidential := onlyInCluster || mark.IsSensitive(marks)
	v, err := convert.Convert(v, t)
	switch {
	case attribute == "secrets" && onlyInCluster:
		d.fail(attribute, "Build secret cannot be read", "The build runs on your machine, and only the cluster can read ciphertexts and secret objects. Pass the plain value in a sensitive variable, for example with BERTH_VAR_NAME.")
	case attribute == "args" && confidential:
		d.fail(attribute, "Sensitive build argument", "The image records its build arguments, so they cannot be sensitive or encrypted. Pass the plain value in secrets, and read it with RUN --mount=type=secret,id=NAME.")
	case attribute != "secrets" && confidential:
		d.fail(attribute, "Sensitive "+attribute, "%s is shown in plans and cannot depend on a sensitive value or a secret.", attribute)
	case err != nil:
		d.fail(attribute, "Invalid "+attribute, "%s must be a %s.", attribute, t.FriendlyName())
	case !v.IsWhollyKnown():
		d.work.NotKnown(d.block.src, a.ExprAt, decode.PathTo(attribute))
	default:
		return v, !v.IsNull()
	}
	return cty.NilVal, false
}

func (d imageDecoder) text(attribute string) string {
	if v, ok := d.value(attribute, cty.String); ok {
		return v.AsString()
	}
	return ""
}

// table returns args or secrets, without their null elements.
func (d imageDecoder) table(attribute string) map[string]string {
	v, ok := d.value(attribute, cty.Map(cty.String))
	if !ok {
		return nil
	}
	out := map[string]string{}
	for key, element := range v.Elements() {
		switch name := key.AsString(); {
		case !buildName.MatchString(name):
			d.fail(attribute, "Invalid "+attribute, "The names in %s can contain only letters, digits, underscores, dots and hyphens, and cannot begin with the last two.", attribute)
		case element.IsNull():
		case strings.ContainsRune(element.AsString(), 0):
			d.fail(attribute, "Invalid "+attribute, "The value of %s contains a NUL character, which cannot be passed to a builder. Encode it with base64encode.", name)
		default:
			out[name] = element.AsString()
		}
	}
	return out
}

// references returns what an attribute refers to.
func (d imageDecoder) references(attribute string) []hcl.Traversal {
	if a := d.block.body.Attr(attribute); a != nil && a.Expr != nil {
		return a.Expr.Variables()
	}
	return nil
}

// context returns the directory of the build. Like the argument of file(), it is relative to the root
// configuration, so that path.module works and a path keeps its meaning as the input of a module.
func (d imageDecoder) context() string {
	problems := len(d.work.Bad)
	path := d.text("context")
	// In a module, such a path is most likely meant for the module's own directory.
	ambiguous := d.run.parent != nil && !filepath.IsAbs(path) && len(d.references("context")) == 0
	switch {
	case len(d.work.Bad) > problems:
	case path == "":
		d.fail("context", "Invalid context", "context cannot be empty or null. The configuration's own directory is \".\".")
	case strings.Contains(path, "://") || strings.HasPrefix(path, "git@"):
		d.fail("context", "Invalid context", "context must be a directory on this machine. Check the repository out, or use it as a module with an image block.")
	case ambiguous:
		d.fail("context", "Invalid context", "In a module, say where the path starts: \"${path.module}/%s\" for the module's own files, or \"${path.root}/%[1]s\" for those of the root configuration.", strings.TrimPrefix(path, "./"))
	default:
		return pathFrom(d.run.lib.root, path)
	}
	return ""
}

// dockerfile returns the path of the Dockerfile. It is relative to the context, as in Compose, unless it names
// its start with path.module or path.root.
func (d imageDecoder) dockerfile(context string) string {
	path := d.text("dockerfile")
	usesPath := slices.ContainsFunc(d.references("dockerfile"), func(t hcl.Traversal) bool { return t.RootName() == "path" })
	if usesPath && path != "" {
		return pathFrom(d.run.lib.root, path)
	}
	return pathFrom(context, cmp.Or(path, "Dockerfile"))
}

// pathFrom resolves a path that may be relative to dir.
func pathFrom(dir, path string) string {
	if filepath.IsAbs(path) {
		return filepath.Clean(path)
	}
	return filepath.Join(dir, path)
}

func (d imageDecoder) target() string {
	target := d.text("target")
	if target != "" && !buildName.MatchString(target) {
		d.fail("target", "Invalid target", "%q is not the name of a stage. Use the NAME of a line FROM … AS NAME in the Dockerfile.", target)
	}
	return target
}

func (d imageDecoder) platforms() []string {
	v, ok := d.value("platforms", cty.List(cty.String))
	if !ok {
		return nil
	}
	var out []string
	for _, platform := range v.AsValueSlice() {
		if platform.IsNull() || !platformName.MatchString(platform.AsString()) {
			d.fail("platforms", "Invalid platforms", "Each platform has the form linux/ARCHITECTURE, as in [\"linux/amd64\", \"linux/arm64\"].")
			return nil
		}
		out = append(out, platform.AsString())
	}
	slices.Sort(out)
	return slices.Compact(out)
}

func (d imageDecoder) push() string {
	repository := d.text("push")
	if repository == "" {
		return ""
	}
	named, err := reference.ParseNormalizedNamed(repository)
	switch {
	case err != nil, !strings.Contains(repository, "/"): // true or a bare host would mean an official image of Docker Hub
		d.fail("push", "Invalid push", "push must be a repository in lower case, such as \"registry.example.com/shop/api\".")
	case !reference.IsNameOnly(named):
		d.fail("push", "Invalid push", "push takes no tag or digest, because the tag is a hash of the source. Write %q.", reference.FamiliarName(named))
	case reference.Domain(named) == object.BuiltImageHost:
		d.fail("push", "Invalid push", "%s is not a registry. Remove push to store the image in the cluster.", object.BuiltImageHost)
	default:
		return repository
	}
	return ""
}
