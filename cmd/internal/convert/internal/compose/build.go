package compose

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// builtImage returns the name of the image that a service builds.
func (c *converter) builtImage(s *service) string {
	return cmp.Or(s.Get("image").Peek(), "localhost/"+c.Stack+"-"+c.builtName(s)+":latest")
}

func (c *converter) builtName(s *service) string {
	if s.imageName == "" {
		s.imageName = c.imageNames.Take(draft.Name(s.Key))
	}
	return s.imageName
}

// buildCommand is a command line of docker build.
type buildCommand struct {
	*converter
	words []string
	needs []string // the variables that it takes from the shell
}

// reportBuild reports the commands that build the image of a service and import it. Keys that have no flag
// stay unread.
func (c *converter) reportBuild(s *service) {
	n, b := s.Get("build"), &buildCommand{converter: c}
	image := b.word(s.Get("image"), c.builtImage(s))
	b.words = []string{"docker build --tag", image}
	context := cmp.Or(n.Get("context").Text(), ".")
	if inline := n.Get("dockerfile_inline"); inline != nil {
		b.words = slices.Concat([]string{`printf '%s\n'`, b.value("DOCKERFILE", inline, inline.Text()), "|"}, b.words, []string{"--file -"})
	} else if file := n.Get("dockerfile").Text(); file != "" {
		if !path.IsAbs(file) && !strings.Contains(context, "://") && !strings.HasPrefix(context, "git@") {
			file = path.Join(context, file) // Compose begins at the context, and Docker at the working directory.
		}
		b.add("--file", shellWord(file))
	}
	for _, key := range []string{"target", "network", "shm_size", "cache_from", "cache_to"} {
		for _, item := range n.Get(key).Items() {
			b.add("--"+strings.ReplaceAll(key, "_", "-"), b.word(item, item.Text()))
		}
	}
	for _, tag := range n.Get("tags").Items() {
		b.add("--tag", b.word(tag, tag.Text()))
	}
	if platforms := strings.Join(n.Get("platforms").Texts(), ","); platforms != "" || s.Get("platform") != nil {
		b.add("--platform", shellWord(cmp.Or(s.Get("platform").Peek(), platforms)))
	}
	for _, key := range []string{"no_cache", "pull"} {
		if n.Get(key).True() {
			b.add("--" + strings.ReplaceAll(key, "_", "-"))
		}
	}
	b.arguments(n.Get("args"))
	for _, flag := range [][2]string{{"labels", "--label"}, {"additional_contexts", "--build-context"}, {"extra_hosts", "--add-host"}, {"ssh", "--ssh"}} {
		b.pairs(flag[1], n.Get(flag[0]))
	}
	b.secrets(n.Get("secrets"))
	if strings.HasPrefix(context, "-") {
		context = "./" + context
	}
	if draft.HasPassword(context) {
		b.add(b.fromShell("CONTEXT"))
	} else {
		b.add(b.word(n.Get("context"), context))
	}

	when := "Before the first apply"
	if !c.active(s) {
		when = "Before you enable its profile"
	}
	if slices.Sort(b.needs); len(b.needs) > 0 {
		when += ", set " + strings.Join(slices.Compact(b.needs), ", ") + " in your shell. Then"
	}
	n.Walk(func(x *input.Node) { c.kept[x] = true })
	c.Instruct(s.block, n, when+", build and import the image of "+s.Key+" in the project's directory:",
		strings.Join(b.words, " "), "docker save "+image+" | berth image import -")
}

func (b *buildCommand) add(words ...string) { b.words = append(b.words, words...) }

var notInShellName = regexp.MustCompile(`^\d|\W`)

func (b *buildCommand) fromShell(name string) string {
	name = notInShellName.ReplaceAllString(name, "_")
	b.needs = append(b.needs, name)
	return `"${` + name + `?}"`
}

// word quotes the value of a node. Variables that have no value come from the shell.
func (b *buildCommand) word(n *input.Node, value string) string {
	if n == nil || b.known(n) != nil {
		return shellWord(value)
	}
	var out strings.Builder
	for _, p := range b.templates[n] {
		if text, known := p.evaluate(b.lookup); known {
			out.WriteString(shellWord(text))
		} else {
			out.WriteString(b.fromShell(p.name))
		}
	}
	return out.String()
}

// value is like word, but leaves a value that may be secret to a variable of the shell.
func (b *buildCommand) value(name string, n *input.Node, value string) string {
	t := b.templates[n]
	if !b.isPrivate(n) && !isSecret(name, value, true) && !slices.ContainsFunc(t.names(), draft.IsSecretName) {
		return b.word(n, value)
	}
	if b.hidden[n] = true; len(t) == 1 && !t[0].is('+') {
		name = t[0].name
	}
	return b.fromShell(name)
}

func (b *buildCommand) arguments(args *input.Node) {
	for _, e := range args.Entries() {
		value, set := e.Text(), true
		if e.Is(input.Null) {
			if value, set = b.lookup(e.Key); set {
				b.templates[e] = template{{name: e.Key}}
			}
		}
		if set {
			b.add("--build-arg", shellWord(e.Key)+"="+b.value(e.Key, e, value))
		} else {
			b.add("--build-arg", shellWord(e.Key))
		}
	}
}

// pairs adds a flag for each entry of a mapping, or of a list of NAME=VALUE.
func (b *buildCommand) pairs(flag string, n *input.Node) {
	for _, e := range slices.Concat(n.Entries(), n.Items()) {
		name, value := e.Key, e.Text()
		if name == "" {
			name, value, _ = strings.Cut(value, "=")
		}
		if other, ok := strings.CutPrefix(value, "service:"); ok && b.byName[other] != nil {
			value = "docker-image://" + b.builtImage(b.byName[other])
		}
		if value == "" {
			b.add(flag, shellWord(name))
		} else {
			b.add(flag, shellWord(name)+"="+b.value(name, e, value))
		}
	}
}

func (b *buildCommand) secrets(list *input.Node) {
	for _, n := range list.Items() {
		name := cmp.Or(n.Get("source"), n).Text()
		declared := b.root.Get("secrets", name)
		source := "src=" + declared.Get("file").Peek()
		if variable := declared.Get("environment").Peek(); variable != "" {
			source, b.needs = "env="+variable, append(b.needs, variable)
		}
		b.add("--secret", shellWord("id="+cmp.Or(strings.TrimPrefix(n.Get("target").Text(), "/run/secrets/"), name)+","+source))
	}
}

var plainShellWord = regexp.MustCompile(`^[\w@%+:,./-][\w@%+=:,./-]*$`)

// shellWord quotes a text for a POSIX shell, on one printable line. Line feeds at its end are dropped.
func shellWord(text string) string {
	if plainShellWord.MatchString(text) {
		return text
	}
	if !strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return "'" + strings.ReplaceAll(text, "'", `'\''`) + "'"
	}
	var escaped strings.Builder
	for _, c := range []byte(text) {
		switch {
		case c == '\n':
			escaped.WriteString(`\n`)
		case c < ' ' || c > '~' || c == '\\':
			fmt.Fprintf(&escaped, `\0%03o`, c)
		default:
			escaped.WriteByte(c)
		}
	}
	return `"$(printf %b ` + shellWord(escaped.String()) + `)"`
}
