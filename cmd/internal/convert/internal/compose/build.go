package compose

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// build is a distinct build section, which becomes an image block.
type build struct {
	users []*service // The first one has the section.
	image *draft.Object
	asked draft.Code // the variable that replaces the block if there is nothing to build
}

// findBuilds groups the services by the image that they build, or that another service builds for them.
func (c *converter) findBuilds() {
	bySection, byImage := map[string]*build{}, map[string]*build{}
	imageOf := func(s *service) string {
		return strings.TrimSuffix(cmp.Or(s.Get("image").Peek(), c.name()+"-"+s.Key), ":latest")
	}
	for _, s := range c.services {
		if s.Get("build") == nil {
			continue
		}
		key := c.buildKey(s)
		if bySection[key] == nil {
			bySection[key] = &build{}
		}
		s.build = bySection[key]
		s.build.users = append(s.build.users, s)
		byImage[imageOf(s)] = s.build
	}
	for _, s := range c.services {
		if b := byImage[imageOf(s)]; b != nil && s.build == nil {
			s.build = b
			b.users = append(b.users, s)
		}
	}
}

// buildKey returns a text that is equal for services whose builds are equal, whatever the values of the variables.
func (c *converter) buildKey(s *service) string {
	n := s.Get("build")
	context, dockerfile := n.Get("context"), n.Get("dockerfile")
	lines := []string{
		fmt.Sprint("context ", path.Clean(context.Peek()), c.templates[context]),
		fmt.Sprint("dockerfile ", path.Clean(cmp.Or(dockerfile.Peek(), "Dockerfile")), c.templates[dockerfile]),
		"platform " + s.Get("platform").Peek(),
	}
	n.Walk(func(x *input.Node) {
		if x != context && x != dockerfile {
			lines = append(lines, fmt.Sprintf("%q %d %q %v", strings.TrimPrefix(x.Path(), n.Path()), x.Kind, x.Peek(), c.templates[x]))
		}
	})
	for _, e := range slices.Concat(n.Get("args").Entries(), n.Get("ssh").Entries()) { // Walk skips those without a value.
		lines = append(lines, "key "+e.Key)
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n")
}

// builtImage returns the reference to the image block of a service.
func (c *converter) builtImage(s *service) draft.Code {
	if first := s.build.users[0]; s.build.asked == "" && c.lacksDockerfile(first.Get("build")) {
		s.build.asked = c.Ask(first.Key+"_image", draft.String, false, first.Get("build"), "the image of %s, whose Dockerfile does not exist", first.Key).Ref()
	}
	if s.build.image == nil && s.build.asked == "" {
		c.declareImage(s.build)
	}
	if s != s.build.users[0] {
		s.Ignore("build")
	}
	name := s.Get("image")
	name.Done()
	c.kept[name], c.hidden[name] = true, true // Neither the name nor its variables are in the result.
	if s.build.asked != "" {
		s.Ignore("build")
		return s.build.asked
	}
	if name != nil && s.Get("build") != nil {
		c.Info(s.build.image.Block, name, "The name of the image is left out, because the cluster stores it. To use a registry instead, set push.")
	}
	return s.build.image.Ref("ref")
}

// lacksDockerfile reports whether a build section names a local Dockerfile that does not exist.
func (c *converter) lacksDockerfile(build *input.Node) bool {
	context, file := build.Get("context"), build.Get("dockerfile")
	hasVariables := c.templates[context] != nil || c.templates[file] != nil
	if hasVariables || isRemoteContext(context.Peek()) || build.Get("dockerfile_inline") != nil {
		return false
	}
	_, err := os.Stat(under(under(c.Dir, context.Peek()), cmp.Or(file.Peek(), "Dockerfile")))
	return errors.Is(err, fs.ErrNotExist)
}

func isRemoteContext(context string) bool {
	return strings.Contains(context, "://") || strings.HasPrefix(context, "git@")
}

// declareImage writes the block of a build. Keys for which it has no attribute stay unread, and so are reported as lost.
func (c *converter) declareImage(b *build) {
	s := b.users[0]
	n := s.Get("build")
	b.image = c.Place(c.DeclareImage(s.Key))
	b.image.Set("enabled", c.anyEnabled(b.users))
	b.image.Set("context", c.buildContext(s))
	b.image.Set("dockerfile", c.text(n.Get("dockerfile")))
	b.image.Set("target", c.text(n.Get("target")))
	b.image.Set("args", c.buildArguments(b.image, n.Get("args")))
	b.image.Set("secrets", c.buildSecrets(n.Get("secrets")))
	platforms := n.Get("platforms").Texts()
	if only := s.Get("platform").Peek(); strings.HasPrefix(only, "linux/") {
		platforms = []string{only}
	}
	b.image.Set("platforms", draft.Strings(platforms))
	if inline := n.Get("dockerfile_inline"); inline != nil {
		c.Lost(b.image.Block, inline, "dockerfile_inline is not translated. Save its text in a file, and name that file in dockerfile.")
	}
	if ssh := n.Get("ssh"); ssh != nil {
		c.Lost(b.image.Block, ssh, "ssh is not translated: builds have no access to an SSH agent. Pass a key or a token in secrets.")
	}
	for _, key := range []string{"no_cache", "pull"} {
		if n.Get(key).True() {
			c.Lost(b.image.Block, n.Get(key), "%s is not translated. To build without the cache and with fresh base images, run berth apply --rebuild.", key)
		}
	}
}

// anyEnabled returns the condition under which at least one of the services runs, or nil if one always does.
func (c *converter) anyEnabled(services []*service) draft.Expr {
	if slices.ContainsFunc(services, func(s *service) bool { return len(s.profiles()) == 0 }) {
		return nil
	}
	var conditions []string
	for _, s := range services {
		conditions = append(conditions, string(c.enabled(s)))
	}
	return draft.Code(strings.Join(slices.Compact(conditions), " || "))
}

// buildContext returns the path of a context as seen from the directory of the result.
func (c *converter) buildContext(s *service) draft.Expr {
	n := s.Get("build", "context")
	context := n.Text()
	if isRemoteContext(context) {
		c.Lost(s.build.image.Block, n, "Berth builds only from local directories, so it does not download this context.")
		return c.Ask(s.Key+"_context", draft.String, false, n, "the path of a local copy of the build context of %s", s.Key).Ref()
	}
	if !filepath.IsAbs(context) {
		context = under(c.Dir, context)
		if absolute, err := filepath.Abs(context); err == nil {
			context = absolute
		}
		if relative, err := filepath.Rel(c.Out, context); err == nil { // Windows has no such path between drives.
			context = relative
		}
	}
	return draft.Literal(filepath.ToSlash(context))
}

func (c *converter) buildArguments(image *draft.Object, args *input.Node) (out draft.Map) {
	for _, e := range args.Entries() {
		if e.Is(input.Null) { // It passes a variable of the project on.
			if _, set := c.lookup(e.Key); !set {
				c.Info(image.Block, e, "The build argument %s has no value in .env, so it stays unset.", e.Key)
				continue
			}
			c.templates[e] = template{{name: e.Key}}
		}
		secret := false
		reveal := func(_ string, code draft.Code) draft.Text {
			secret = true
			return draft.Insert(draft.Call("nonsensitive", code))
		}
		value := c.read(e, reveal)
		_, constant := value.Constant()
		if constant && isSecret(e.Key, e.Peek(), true) || draft.HasLiteralPassword(string(value)) {
			value = value.MapLiterals(func(literal string) draft.Text {
				if literal == "" {
					return ""
				}
				return reveal(e.Key, c.SecretVariable(e.Key, literal).Ref())
			})
		}
		if secret {
			c.Check(image.Block, e, "The build argument %s looks like a secret, and images and release files record their arguments. "+
				"Move it to secrets, and read it with RUN --mount=type=secret.", e.Key)
		}
		out = append(out, draft.Pair{Key: e.Key, Value: c.hide(e, image.Label+"_"+e.Key, value)})
	}
	return out
}

func (c *converter) buildSecrets(list *input.Node) (out draft.Map) {
	for _, n := range list.Items() {
		f := c.namedFiles("secrets", cmp.Or(n.Get("source"), n))
		if f.buildValue == "" {
			f.buildValue = c.buildSecret(f, n)
		}
		id := cmp.Or(strings.TrimPrefix(n.Get("target").Text(), "/run/secrets/"), f.name)
		out = out.With(id, f.buildValue)
	}
	return out
}

// buildSecret returns a variable with the content of a secret. Builds cannot read the secrets of a cluster.
func (c *converter) buildSecret(f *files, at *input.Node) draft.Code {
	switch {
	case f.variable != "":
		code, _ := c.contentVariable(f)
		return code
	case f.missing != "":
		return c.Ask(f.name, draft.String, true, at, "%s", f.missing).Ref()
	case f.directory || !utf8.Valid(f.entries[0].data):
		return c.Ask(f.name, draft.String, true, at, "the build secret %s, which is not a text file", f.name).Ref()
	}
	return c.SecretVariable(f.name, string(f.entries[0].data)).Ref()
}
