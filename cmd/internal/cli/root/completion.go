package root

import (
	"cmp"
	"context"
	"embed"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/alecthomas/kong"
	"github.com/mattn/go-shellwords"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
	"github.com/berthdev/berth/hcl"
)

//go:embed completion
var completionScripts embed.FS

// CompletionCmd is `berth completion`.
type CompletionCmd struct {
	Shell string `arg:"" optional:"" enum:"bash,zsh,fish," default:"" help:"Shell to print the script for: bash, zsh or fish. Default: the shell in $SHELL."`
}

// Run prints the script of a shell, which calls completeCommand.
func (c *CompletionCmd) Run(s *cli.Session) error {
	shell := c.Shell
	if shell == "" {
		shell = filepath.Base(s.Env("SHELL"))
	}
	script, err := completionScripts.ReadFile("completion/berth." + shell)
	if err != nil {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("there is no completion for the shell %q", shell), Hint: "Choose one: berth completion bash, zsh or fish."}
	}
	_, err = s.Stdout.Write(script)
	return err
}

// completeCommand is the command that the shells' scripts call: `berth __complete WORD…`, where the
// last word is the one being typed, or `berth __complete --line TEXT` with the text up to the
// cursor. It prints a line for each candidate, the whole word, a tab and a description, and then
// one of the offers below.
const completeCommand = "__complete"

// What the shell should offer besides the candidates.
const (
	offerNothing     = ":none"
	offerFiles       = ":files"
	offerDirectories = ":directories"
	offerMore        = ":nospace" // the candidates are incomplete words
)

// completionPatience limits how long a key press waits for the masters.
const completionPatience = 2 * time.Second

// candidate is a word that completes the typed one.
type candidate struct{ word, help string }

// completion is a command line being typed.
type completion struct {
	s         *cli.Session
	node      *kong.Node
	given     map[string]string // flags so far, with their values
	arguments []string          // arguments of the command so far
	pending   *kong.Flag        // the flag whose value is being typed
	plain     bool              // after "--"
	client    *client.Client    // see connect
}

// completeWord prints the candidates. It never fails, since a shell cannot show errors while
// completing. before has the words of an alias, as in alias shop="berth -C shop".
func completeWord(s *cli.Session, app *kong.Application, before, args []string) int {
	words := args
	if len(args) == 2 && args[0] == "--line" {
		words = splitLine(args[1])
	}
	if len(words) == 0 {
		words = []string{""}
	}
	c := &completion{s: s, node: app.Node, given: map[string]string{}}
	last := len(words) - 1
	for _, w := range moveNamespaceFlags(app, slices.Concat(before, words[:last])) {
		c.read(w)
	}
	s.Flags.Address, s.Flags.Token, s.Flags.Config = c.given["address"], c.given["token"], c.given["config"]
	s.Flags.Chdir = cmp.Or(c.given["chdir"], ".")
	ctx, cancel := context.WithTimeout(s.Ctx, completionPatience)
	defer cancel()
	s.Ctx = ctx
	found, offer := c.candidates(words[last])
	if c.client != nil {
		c.client.Close()
	}
	for _, x := range found {
		if !strings.HasPrefix(x.word, words[last]) {
			continue
		}
		line := x.word
		if x.help != "" {
			line += "\t" + strings.ReplaceAll(x.help, "\n", " ")
		}
		fmt.Fprintln(s.Stdout, line)
	}
	fmt.Fprintln(s.Stdout, offer)
	return cli.ExitOK
}

// splitLine returns the words of a command line without the program. The last one is being typed;
// it is empty after a space.
func splitLine(line string) []string {
	words, err := shellwords.Parse(line)
	if err != nil { // an open quotation mark
		words = strings.Fields(line)
	}
	if strings.TrimRight(line, " \t") != line {
		words = append(words, "")
	}
	if len(words) < 2 {
		return nil
	}
	return words[1:]
}

// read processes a complete word.
func (c *completion) read(w string) {
	switch {
	case c.pending != nil:
		c.given[c.pending.Name] = w
		c.pending = nil
	case c.plain:
		c.arguments = append(c.arguments, w)
	case w == "--":
		c.plain = true
	case len(w) > 1 && w[0] == '-':
		name, value, whole := strings.Cut(w, "=")
		f := c.flag(name)
		if f == nil && w[1] != '-' {
			f, value = c.joined(w)
			whole = value != ""
		}
		switch {
		case f == nil:
		case whole:
			c.given[f.Name] = value
		case f.IsBool():
			c.given[f.Name] = "true"
		default:
			c.pending = f
		}
	case w == "help" && len(c.arguments) == 0 && len(c.node.Children) > 0: // see helpWords
	default:
		if len(c.arguments) == 0 {
			for _, child := range c.node.Children {
				if child.Name == w {
					c.node = child
					return
				}
			}
		}
		c.arguments = append(c.arguments, w)
		args := c.node.Positional
		c.plain = len(c.arguments) <= len(args) && args[len(c.arguments)-1].Tag.Has("command") // what follows belongs to another program
	}
}

// joined returns the last flag of a word such as -it or -nshop, and its value in the word.
func (c *completion) joined(word string) (f *kong.Flag, value string) {
	for i, short := range word[1:] {
		if f = c.flag("-" + string(short)); f != nil && !f.IsBool() {
			return f, word[1+i+utf8.RuneLen(short):]
		}
	}
	return f, ""
}

// flags returns the flags that are allowed here: of the command, its parents, and its default
// command.
func (c *completion) flags() []*kong.Flag {
	var out []*kong.Flag
	if c.node.DefaultCmd != nil {
		out = append(out, c.node.DefaultCmd.Flags...)
	}
	for n := c.node; n != nil; n = n.Parent {
		out = append(out, n.Flags...)
	}
	return slices.DeleteFunc(out, func(f *kong.Flag) bool { return f.Hidden })
}

// flag returns the flag for a word such as --name, -name or -n, or nil.
func (c *completion) flag(typed string) *kong.Flag {
	for _, f := range c.flags() {
		if typed == "--"+f.Name || typed == "-"+f.Name || f.Short != 0 && typed == "-"+string(f.Short) {
			return f
		}
	}
	return nil
}

// candidates returns the candidates for a word, and what else to offer.
func (c *completion) candidates(word string) ([]candidate, string) {
	if c.pending != nil {
		return c.values(c.pending.Value, word)
	}
	if !c.plain && strings.HasPrefix(word, "-") {
		if name, value, ok := strings.Cut(word, "="); ok {
			f := c.flag(name)
			if f == nil {
				return nil, offerNothing
			}
			found, offer := c.values(f.Value, value)
			for i := range found {
				found[i].word = name + "=" + found[i].word
			}
			return found, offer
		}
		return c.flagNames(), offerNothing
	}
	if len(c.arguments) == 0 && !c.plain && len(c.node.Children) > 0 {
		var out []candidate
		for _, child := range c.node.Children {
			if !child.Hidden {
				out = append(out, candidate{child.Name, child.Help})
			}
		}
		return out, offerNothing
	}
	args := c.node.Positional
	if len(args) == 0 {
		return nil, offerNothing
	}
	at := len(c.arguments)
	if at >= len(args) {
		if at = len(args) - 1; !args[at].IsCumulative() {
			return nil, offerNothing
		}
	}
	return c.values(args[at], word)
}

func (c *completion) flagNames() []candidate {
	var out []candidate
	for _, f := range c.flags() {
		out = append(out, candidate{"--" + f.Name, f.Help})
		if f.Tag.Negatable != "" {
			out = append(out, candidate{"--no-" + f.Name, "Not: " + f.Help})
		}
	}
	slices.SortFunc(out, func(a, b candidate) int { return strings.Compare(a.word, b.word) })
	return out
}

// values returns the candidates for a flag or an argument: the values of its enum, files, or what
// its tag "complete" names.
func (c *completion) values(v *kong.Value, word string) ([]candidate, string) {
	switch {
	case v.Enum != "":
		var out []candidate
		for _, x := range v.EnumSlice() {
			if x != "" {
				out = append(out, candidate{word: x})
			}
		}
		return out, offerNothing
	case slices.Contains([]string{"existingfile", "path"}, v.Tag.Type):
		return nil, offerFiles
	}
	what := v.Tag.Get("complete")
	switch what {
	case "":
		return nil, offerNothing
	case "file":
		return nil, offerFiles
	case "directory":
		return nil, offerDirectories
	case "cluster":
		f, err := client.ReadFile(client.ConfigPath(c.s.Environ))
		if err != nil {
			return nil, offerNothing
		}
		var out []candidate
		for _, name := range slices.Sorted(maps.Keys(f.Clusters)) {
			out = append(out, candidate{word: name})
		}
		return out, offerNothing
	case "format":
		out := []candidate{{word: "json"}, {word: "yaml"}}
		if c.node.Name == "get" {
			out = append(out, candidate{word: "wide"}, candidate{word: "name"})
		}
		return out, offerNothing
	case "namespace":
		return c.namespaces(), offerNothing
	case "container":
		return c.containers(), offerNothing
	case "level":
		var out []candidate
		for _, level := range object.Levels {
			out = append(out, candidate{word: level})
		}
		return out, offerNothing
	case "field":
		return fieldNames(word), offerMore
	case "address":
		var out []candidate
		for _, address := range hcl.Addresses(c.s.Flags.Chdir) {
			out = append(out, candidate{word: address})
		}
		return out, offerNothing
	case "version":
		return c.versions(), offerNothing
	}
	if kind, _, ok := strings.Cut(word, "/"); ok {
		return c.objects(kind, kind+"/"), offerNothing
	}
	switch what {
	case "kind": // or several, with commas
		at := strings.LastIndexByte(word, ',') + 1
		out := kindNames(word[:at])
		for _, k := range c.instanceKinds(word[at:]) {
			out = append(out, candidate{word: word[:at] + string(k)})
		}
		return out, offerNothing
	case "object":
		if len(c.arguments) > 0 {
			return c.named(), offerNothing
		}
		var out []candidate
		for _, info := range object.Kinds() {
			if info.Kind != object.KindResource {
				out = append(out, candidate{word: string(info.Kind) + "/"})
			}
		}
		for _, k := range c.instanceKinds(word) {
			out = append(out, candidate{word: string(k) + "/"})
		}
		return out, offerMore
	case "name":
		return c.named(), offerNothing
	case "rollout": // a name alone is a deployment's
		out := c.objects(string(object.KindDeployment), "")
		for _, k := range object.Workloads() {
			if k.Rolls() && k != object.KindDeployment {
				out = append(out, c.objects(string(k), string(k)+"/")...)
			}
		}
		return append(out, c.instances()...), offerNothing
	case "pod|workload", "pod|workload|service":
		out := c.objects(string(object.KindPod), "")
		all := object.Workloads()
		for _, k := range all {
			if k != object.KindPod && !slices.ContainsFunc(all, func(owner object.Kind) bool { return owner.Owns() == k }) {
				out = append(out, c.objects(string(k), string(k)+"/")...)
			}
		}
		if what != "pod|workload" {
			out = append(out, c.objects(string(object.KindService), string(object.KindService)+"/")...)
		}
		return append(out, c.instances()...), offerNothing
	default:
		return c.objects(what, ""), offerNothing
	}
}

// instanceKinds returns the kinds of the instances of the cluster's resource types. It asks the masters only
// if the word can become one, since a key press should not wait.
func (c *completion) instanceKinds(word string) []object.Kind {
	if prefix := string(object.KindResource) + "."; !strings.HasPrefix(prefix, word) && !strings.HasPrefix(word, prefix) {
		return nil
	}
	var out []object.Kind
	types, _ := c.s.ResourceTypes(c.connect) // without an answer there is nothing to complete
	for _, name := range types {
		out = append(out, object.InstanceKind(name))
	}
	return out
}

// instances returns the instances of resource types in the namespace, as resource.TYPE/NAME.
func (c *completion) instances() []candidate {
	cl, err := c.connect()
	if err != nil {
		return nil
	}
	namespace, err := c.s.NamespaceOffline(c.namespace())
	if err != nil {
		return nil
	}
	page, err := cl.List(c.s.Ctx, object.KindResource, client.ListOptions{Namespace: namespace, Rows: true})
	if err != nil {
		return nil
	}
	var out []candidate
	for _, x := range page.Items {
		out = append(out, candidate{word: string(x.Ref().Kind) + "/" + x.Head().Name})
	}
	return out
}

// kindNames returns the kinds and "all", each with the text before it.
func kindNames(before string) []candidate {
	var out []candidate
	for _, info := range object.Kinds() {
		out = append(out, candidate{word: before + info.Plural})
	}
	return append(out, candidate{before + "all", "What is declared or runs in the namespace."})
}

// fieldNames returns the declared kinds, or the fields of the block in a path such as
// deployment.pod.co.
func fieldNames(path string) []candidate {
	var out []candidate
	at := strings.LastIndexByte(path, '.')
	if at < 0 {
		for _, info := range object.Kinds() {
			if info.Declared {
				out = append(out, candidate{string(info.Kind), info.Doc})
			}
		}
		return out
	}
	_, elements, err := object.ElementsAt(path[:at])
	if err != nil {
		return nil
	}
	for _, e := range elements {
		if e.Body != nil || !strings.HasSuffix(path[:at], "."+e.Name) { // an attribute has no fields
			out = append(out, candidate{path[:at+1] + e.Name, e.Doc})
		}
	}
	return out
}

// named returns the names of objects that can follow the arguments, as in "deploy,svc web": those
// of the last kinds.
func (c *completion) named() []candidate {
	var kinds []string
	for _, w := range c.arguments {
		if kind, _, ok := strings.Cut(w, "/"); ok {
			kinds = []string{kind}
		} else if kinds == nil {
			kinds = strings.Split(w, ",")
		}
	}
	var out []candidate
	for _, kind := range kinds {
		out = append(out, c.objects(kind, "")...)
	}
	return out
}

// connect returns the client of the cluster that the command line selects.
func (c *completion) connect() (*client.Client, error) {
	if c.client != nil {
		return c.client, nil
	}
	config, err := client.Load(c.given["cluster"], c.s.Environ)
	if err != nil {
		return nil, err
	}
	config.Patience = completionPatience
	c.client, err = client.New(config)
	return c.client, err
}

// namespace returns the namespace flags so far.
func (c *completion) namespace() cli.NamespaceFlags {
	return cli.NamespaceFlags{Namespace: cmp.Or(c.given["namespace"], c.s.Env("BERTH_NAMESPACE")), AllNamespaces: c.given["all-namespaces"] == "true"}
}

// objects returns the names of a kind's objects, or nil if the masters do not answer quickly.
func (c *completion) objects(kind, prefix string) []candidate {
	k, err := object.ParseKind(kind)
	if err != nil {
		c.s.ResourceTypes(c.connect) // by the client of the completion, which does not wait long
		k, err = lookup.ParseKind(c.s, kind)
	}
	if err != nil {
		return nil
	}
	cl, err := c.connect()
	if err != nil {
		return nil
	}
	o := client.ListOptions{Rows: true}
	if info, _ := object.Info(k); info.Namespaced {
		if o.Namespace, err = c.s.NamespaceOffline(c.namespace()); err != nil {
			return nil
		}
	}
	page, err := cl.List(c.s.Ctx, k, o)
	if err != nil {
		return nil
	}
	var out []candidate
	for _, x := range page.Items {
		if stack, ok := x.Object.(*object.Stack); !ok || !stack.IsDestroyed() {
			out = append(out, candidate{word: prefix + x.Head().Name})
		} else if slices.Contains(aboutHistory, c.node.Name) {
			out = append(out, candidate{prefix + stack.Name, "destroyed"})
		}
	}
	return out
}

// aboutHistory names the commands that are of use for a destroyed stack.
var aboutHistory = []string{"history", "revision", "diff", "rollback", "restore"}

// namespaces returns the declared namespaces and those with objects, with their contents.
func (c *completion) namespaces() []candidate {
	cl, err := c.connect()
	if err != nil {
		return nil
	}
	page, err := cl.List(c.s.Ctx, object.KindNamespace, client.ListOptions{Rows: true})
	if err != nil {
		return nil
	}
	has, _ := lookup.NamespaceContents(c.s, cl) // without an answer in time only the declared ones are shown
	lookup.AddUndeclared(&page, has)
	var out []candidate
	for _, x := range page.Items {
		out = append(out, candidate{x.Head().Name, has[x.Head().Name]})
	}
	return out
}

// get returns an object of the current state.
func (c *completion) get(ref object.Ref) (object.Object, error) {
	cl, err := c.connect()
	if err != nil {
		return nil, err
	}
	return cl.Get(c.s.Ctx, ref)
}

// containers returns the containers of the pod or workload in the first argument.
func (c *completion) containers() []candidate {
	if len(c.arguments) == 0 {
		return nil
	}
	ref, err := lookup.ParseRef(c.s, c.arguments[0], c.namespace(), object.KindPod)
	if err != nil {
		return nil
	}
	o, err := c.get(ref)
	if err != nil {
		return nil
	}
	var out []candidate
	for _, name := range lookup.ContainerNames(o) {
		out = append(out, candidate{word: name})
	}
	return out
}

// versions returns the revisions that the workload in the arguments can return to.
func (c *completion) versions() []candidate {
	if len(c.arguments) == 0 {
		return nil
	}
	ref, err := lookup.RolloutRef(c.s, lookup.WorkloadArg{NamespaceFlags: c.namespace(), Workload: c.arguments[0], Name: strings.Join(c.arguments[1:], "")})
	if err != nil {
		return nil
	}
	o, err := c.get(ref)
	if err != nil || o.Head().Stack == "" {
		return nil
	}
	revisions, err := client.List[*object.Revision](c.s.Ctx, c.client, object.KindRevision, client.ListOptions{Stack: o.Head().Stack, Rows: true})
	if err != nil {
		return nil
	}
	var out []candidate
	for _, r := range revisions {
		if r.Status.Phase == object.RevisionHealthy {
			out = append(out, candidate{strconv.Itoa(r.Spec.Number), r.Spec.Cause + " at " + r.Spec.Time.Local().Format(time.DateTime)})
		}
	}
	return out
}
