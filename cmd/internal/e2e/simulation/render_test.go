package simulation

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// brokenVersion is the tag of an image, or the value of the key MODE, with which pods fail.
const brokenVersion = "broken"

// files are the texts of a configuration by their paths.
type files map[string]string

// renderer writes a configuration as HCL. Like a person, it looks at the cluster first, and leaves
// out references to what does not exist yet.
type renderer struct {
	project  *project
	config   *config
	cluster  *state.Snapshot
	files    files
	data     []string     // the data blocks of the current file
	together bool         // all stacks are planned together
	written  map[int]bool // volumes that have their one writer
}

func (p *project) render(c *config, cluster *state.Snapshot) files {
	return (&renderer{project: p, config: c, cluster: cluster}).render()
}

// renderTogether also writes references to what other stacks are about to create, and blocks that they give up.
func (p *project) renderTogether(c *config, cluster *state.Snapshot) files {
	return (&renderer{project: p, config: c, cluster: cluster, together: true}).render()
}

func (r *renderer) render() files {
	c := r.config
	r.files, r.written = files{}, map[int]bool{}
	main := fmt.Sprintf("berth { stack = %q }\n", c.stack)
	if c.namespace != "" {
		main = fmt.Sprintf("berth {\nstack = %q\nnamespace = %q\n}\n", c.stack, c.namespace)
	}
	main += r.file(false)
	if module := r.file(true); module != "" {
		r.files["parts/main.hcl"] = module
		main += "module \"parts\" { source = \"./parts\" }\n"
	}
	if c.output != 0 {
		main += fmt.Sprintf("output \"release\" { value = %d }\n", c.output)
	}
	if s, ok := state.Find[*object.Stack](r.cluster, object.Ref{Kind: object.KindStack, Name: c.input}); ok && len(s.Spec.Outputs) > 0 || r.together && c.input != "" {
		main += fmt.Sprintf("data \"stack\" %q {}\nconfig_map \"input-%s\" {\ndata = { RELEASE = data.stack.%[1]s.outputs.release }\n}\n", c.input, c.stack)
	}
	r.files["main.hcl"] = main + r.refactorings()
	return r.files
}

func (r *renderer) file(module bool) string {
	r.data = nil
	var out strings.Builder
	for _, b := range r.config.blocks {
		if b.inModule == module && r.declares(b) {
			out.WriteString(r.block(b))
		}
	}
	slices.Sort(r.data)
	return strings.Join(slices.Compact(r.data), "") + out.String()
}

// declares reports whether a block is written: its type and class have to exist, and another stack
// must have released its object.
func (r *renderer) declares(b *block) bool {
	if o, ok := r.cluster.Get(b.ref()); ok && o.Head().Stack != "" && o.Head().Stack != r.config.stack && !r.together {
		return false
	}
	return r.exists(object.KindResourceType, b.typeName) && (b.size == 0 || r.exists(object.KindVolumeClass, b.class))
}

// exists reports whether an object outside of namespaces will exist after the apply.
func (r *renderer) exists(kind object.Kind, name string) bool {
	ref := object.Ref{Kind: kind, Name: name}
	if name == "" || slices.ContainsFunc(r.config.blocks, func(b *block) bool { return b.kind == kind && b.label == name }) {
		return true
	}
	if r.together {
		return slices.ContainsFunc(r.project.blocks(), func(b *block) bool { return b.ref() == ref })
	}
	o, ok := r.cluster.Get(ref)
	return ok && o.Head().Stack != r.config.stack
}

func (r *renderer) refactorings() string {
	var out strings.Builder
	for _, b := range r.config.blocks {
		if !r.declares(b) {
			continue
		}
		for i, from := range b.formers {
			to := b.address()
			if i+1 < len(b.formers) {
				to = b.formers[i+1]
			}
			fmt.Fprintf(&out, "moved {\nfrom = %s\nto = %s\n}\n", from, to)
		}
		if o, ok := r.cluster.Get(b.ref()); ok && b.imported && o.Head().Stack == "" {
			fmt.Fprintf(&out, "import { to = %s }\n", b.address())
		}
		out.WriteString(r.volumeImports(b))
	}
	for _, x := range r.config.removed {
		if o, ok := r.cluster.Get(x.block.ref()); ok && o.Head().Stack == r.config.stack {
			fmt.Fprintf(&out, "removed {\nfrom = %s\n%slifecycle { destroy = %t }\n}\n", o.Head().DeclaredAt(), namespaceOf(x.block), x.destroy)
		}
	}
	return out.String()
}

// volumeImports returns the blocks that say what the relabelled volumes of a set start with.
func (r *renderer) volumeImports(b *block) string {
	var blocks []string
	for x := range r.cluster.VolumesOf(b.ref()) {
		to := object.NewOwnVolume(b.ref(), x.Spec.Member, x.Spec.Node, &object.Volume{Name: b.own.label()}).Ref().Address()
		switch {
		case x.Destroyed():
		case b.own.fresh:
			blocks = append(blocks, fmt.Sprintf("import {\nto = %s\nempty = true\n}\n", to))
		case x.Spec.As == b.own.former:
			blocks = append(blocks, fmt.Sprintf("import {\nto = %s\nid = %q\n}\n", to, x.Ref()))
		}
	}
	slices.Sort(blocks)
	return strings.Join(slices.Compact(blocks), "")
}

func namespaceOf(b *block) string {
	if b.namespace == "" || b.namespace == object.DefaultNamespace {
		return ""
	}
	return fmt.Sprintf("namespace = %q\n", b.namespace)
}

// body collects the lines of a block, by place.
type body [inContainer + 1]strings.Builder

func (t *body) add(at place, format string, args ...any) {
	fmt.Fprintf(&t[at], format+"\n", args...)
}

func (t *body) addText(at place, text string) {
	if text != "" {
		t[at].WriteString(strings.TrimSuffix(text, "\n") + "\n")
	}
}

func (b *block) versionText() string {
	if b.broken {
		return brokenVersion
	}
	return fmt.Sprint(b.version)
}

// app is the value of the label app on the pods of a block.
func app(id int) string { return fmt.Sprint("app", id) }

func (r *renderer) block(b *block) string {
	t := &body{}
	t.addText(inObject, b.repeat)
	if b.name != "" {
		t.add(inObject, "name = %q", b.name)
	}
	t.addText(inObject, namespaceOf(b))
	t.addText(inObject, strings.ReplaceAll(b.body, "SELF", app(b.id)))
	t.addText(inObject, b.features["labels"])
	for _, f := range features {
		if text := b.features[f.name]; text != "" {
			t.addText(f.place, strings.ReplaceAll(strings.ReplaceAll(text, "SELF", app(b.id)), "NUMBER", fmt.Sprint(100+b.id)))
		}
	}
	first := r.uses(b, t)
	head := fmt.Sprintf("%s %q", b.kind, b.label)
	switch b.kind {
	case object.KindConfigMap:
		t.add(inObject, "data = { MODE = %q, SERIAL = %q }", b.modeText(), b.versionText())
	case object.KindSecret:
		mode := b.modeText()
		if b.id%2 == 0 && b.repeat == "" { // a ciphertext names its secrets
			mode = toEncrypt(mode, b.ref())
		}
		t.add(inObject, `data = { MODE = %q, SERIAL = %q, username = "robot", password = "secret" }`, mode, b.versionText())
	case object.KindVolume:
		t.addText(inObject, sizeOf(b)+backupBlockOf(b))
	case object.KindNotification:
		t.add(inObject, "secret = %q\nnamespaces = [\"team-%d\"]", backupKeys.Name, b.version)
	case object.KindBackup:
		t.add(inObject, "secret = %q\nkeep { last = %d }", backupKeys.Name, b.version)
	case object.KindService:
		if !strings.Contains(b.features["service type"], "external") {
			t.add(inObject, "selector = { app = %q }\nport \"http\" {\nport = 80\ntarget = 8080\n}", first(asSelected, "none"))
			t.addText(inObject, r.roleOf(b, first(asSelected, "none")))
		}
	case object.KindNetworkPolicy:
		t.add(inObject, "selector = { app = %q }", first(asSelected, "none"))
	case object.KindIngress:
		t.add(inObject, "host = \"%s.example\"", app(b.id))
		if secret := first(asCredentials, ""); secret != "" {
			t.add(inObject, "basic_auth { secret = %s }", secret)
		}
		if service := first(asBackend, ""); service != "" {
			t.add(inObject, "path \"/\" {\nservice = %s\nport = 80\n}", service)
			if b.id%2 == 0 && first(asCredentials, "") == "" {
				t.add(inObject, "port \"raw\" {\nport = %d\nservice = %s\ntarget = 80\n}", 9000+b.id, service)
			}
		} else if b.id%2 == 0 {
			t.add(inObject, "path \"/\" {\nresponse {\nstatus = 503\nbody = \"Back soon\"\ncontent_type = \"text/html\"\nheaders = { Retry-After = \"60\" }\n}\n}")
		} else {
			t.add(inObject, "path \"/\" {\nredirect { to = \"https://shop.example\" }\n}")
		}
	case object.KindResourceType:
		dir := b.label
		r.files[dir+"/main.hcl"] = variablesOfTypes + strings.ReplaceAll(b.features["module"], "VERSION", b.versionText())
		t.add(inObject, "source = \"./%s\"", dir)
	case object.KindResource:
		head = fmt.Sprintf("resource %q %q", b.typeName, b.label)
		t.add(inObject, "image = \"app:%s\"\nreplicas = %d", b.versionText(), b.replicas)
		if b.version%2 == 0 {
			t.add(inObject, "password = \"secret%d\"", b.version)
		}
	}
	if b.kind.HasPods() {
		writePods(b, t, r.project.full)
	}
	return head + " {\n" + t[inObject].String() + "}\n"
}

func sizeOf(b *block) string {
	text := fmt.Sprintf("size = \"%dMi\"\n", b.size)
	if b.class != "" {
		text += fmt.Sprintf("class = %q\n", b.class)
	}
	return text
}

// writePods adds the pod template of a workload, and what it says about its pods.
func writePods(b *block, t *body, full bool) {
	t.addText(inContainer, primaryProbeOf(b))
	if b.size > 0 {
		t.add(inPod, "volume %q {\n%s}", b.own.label(), sizeOf(b)+backupBlockOf(b))
		t.add(inContainer, `mount %q { path = "/own" }`, b.own.label())
		if b.id%2 == 0 {
			t.add(inContainer, "image_volumes = %q", b.own.label())
		}
	}
	if b.features["scratch"] != "" {
		t.add(inContainer, `mount "scratch" { path = "/scratch" }`)
		if strings.Contains(b.features["scratch"], "empty_dir") {
			t.add(inContainer, "mount \"scratch\" {\npath = \"/seeded\"\ndirectory = \"seeded\"\nfrom_image = true\n}")
		}
	}
	switch {
	case b.features["resources"] != "":
	case strings.Contains(b.features["priority"], "# large"): // two of them fill a node
		t.add(inContainer, "resources {\ncpu = 1\nmemory = \"4Gi\"\n}")
	case strings.Contains(b.features["autoscale"], "%"):
		t.add(inContainer, "resources {\ncpu = \"500m\"\nmemory = \"1Gi\"\n}")
	case full:
		t.add(inContainer, "resources { memory = \"%dMi\" }", 1024+512*(b.id&3))
	}
	labels := fmt.Sprintf("app = %q", app(b.id))
	if tier := b.features["tier"]; tier != "" {
		labels += fmt.Sprintf(", tier = %q", tier)
	}
	if b.own.start != 0 {
		labels += fmt.Sprintf(", start = \"%d\"", b.own.start)
	}
	pod := fmt.Sprintf("labels = { %s }\n%scontainer \"main\" {\nimage = \"app:%s\"\n%s}\n", labels, &t[inPod], b.versionText(), &t[inContainer])
	switch b.kind {
	case object.KindPod:
		t.addText(inObject, pod)
		return
	case object.KindJob:
		t.add(inObject, "replicas = %d", max(b.replicas, 1))
	case object.KindDaemonSet:
	default:
		if b.features["autoscale"] == "" && b.replicas != 1 {
			t.add(inObject, "replicas = %d", b.replicas)
		}
	}
	if t[inUpdate].Len() > 0 {
		t.add(inObject, "update {\n%s}", &t[inUpdate])
	}
	t.add(inObject, "pod {\n%s}", pod)
}

// reference returns the expression for an object that a block uses: that of its block, or of a data
// block if it is in another stack. It is empty across the boundary of the module, where only the
// name can be used. ok is false if the object will not exist.
func (r *renderer) reference(from *block, id int) (to *block, expression string, ok bool) {
	to, own := r.project.find(r.config, func(b *block) bool { return b.id == id })
	switch {
	case to == nil:
		return nil, "", false
	case own && to.inModule == from.inModule:
		return to, to.localAddress(), r.declares(to)
	case own:
		return to, "", r.declares(to)
	}
	if o, ok := r.cluster.Get(to.ref()); !r.together && (!ok || o.Head().Stack == r.config.stack) || to.runs() {
		return to, "", false
	}
	if r.together && !slices.ContainsFunc(r.project.configs, func(c *config) bool { return c.stack < r.config.stack && slices.Contains(c.blocks, to) }) {
		return to, "", true // a data block could close a cycle of stacks
	}
	r.data = append(r.data, fmt.Sprintf("data %q %q {\n%s}\n", to.kind, to.objectName(), namespaceOf(to)))
	return to, fmt.Sprintf("data.%s.%s", to.kind, to.objectName()), true
}

// uses writes the references of a block. The returned function has the first value of each form
// that a block can have only once.
func (r *renderer) uses(b *block, t *body) (first func(useForm, string) string) {
	values := map[useForm][]string{}
	for _, u := range b.uses {
		if u.form == asSelected {
			values[u.form] = append(values[u.form], app(u.target))
			continue
		}
		to, expression, ok := r.reference(b, u.target)
		if !ok {
			continue
		}
		name, volume := fmt.Sprintf("%q", to.objectName()), fmt.Sprint("v", to.id)
		if expression != "" {
			name = expression + ".name"
		}
		mount := func(volume, more string) {
			t.add(inPod, "volume %q { %s = %s }", volume, to.kind, name)
			t.add(inContainer, "mount %q {\npath = \"/%s\"\n%s}", volume, volume, more)
		}
		switch u.form {
		case asEnvironment:
			t.add(inContainer, "env_from { %s = %s }", to.kind, name)
		case asFiles:
			if to.kind != object.KindVolume && strings.Contains(b.features["scratch"], "empty_dir") {
				t.add(inContainer, "mount \"scratch\" {\npath = \"/copy/%s\"\ndirectory = %[1]q\nfrom_volume = %[1]q\n}", volume)
			}
			mount(volume, "")
		case asOneKey:
			if expression == to.localAddress() {
				values[asHost] = append(values[asHost], fmt.Sprintf("V%d = %s.data.MODE", to.id, expression))
			} else if b.id%2 == 0 {
				t.add(inPod, "volume %q {\nprojected {\nsource {\n%s = %s\nkey = \"MODE\"\npath = \"mode\"\n}\n}\n}", volume, to.kind, name)
				t.add(inContainer, "mount %q { path = \"/%[1]s\" }", volume)
			} else {
				mount(volume, "file = \"MODE\"\n")
			}
		case asHost:
			if expression != "" {
				values[asHost] = append(values[asHost], fmt.Sprintf("V%d = %s.host", to.id, expression))
			}
		case asWritten, asReadOnly, asWrittenAndRead:
			writes := u.form != asReadOnly && r.mayWrite(b, to)
			if writes {
				mount(volume, "")
			}
			if !writes || u.form == asWrittenAndRead {
				mount(volume+"-read", "read_only = true\n")
			}
		case asDependency:
			if expression != "" {
				values[u.form] = append(values[u.form], expression)
			}
		default:
			values[u.form] = append(values[u.form], name)
		}
	}
	if list := values[asHost]; list != nil {
		t.add(inContainer, "env = { %s }", strings.Join(list, ", "))
	}
	if list := values[asDependency]; list != nil {
		t.add(inObject, "depends_on = [%s]", strings.Join(list, ", "))
	}
	if list := values[asCredentials]; list != nil && b.kind.HasPods() {
		t.add(inPod, "registry_secret = %s", list[0])
	}
	return func(form useForm, otherwise string) string { return append(values[form], otherwise)[0] }
}

// modeText returns the value that the readers of a single key get. Every other version leaves it unchanged.
func (b *block) modeText() string {
	if b.broken {
		return brokenVersion
	}
	return fmt.Sprint((b.version + 1) / 2)
}

// mayWrite reports whether a workload is written as a writer of a volume. A volume that is not
// shared gets one writer with one pod in each stack; the masters have to refuse those of others.
func (r *renderer) mayWrite(b, volume *block) bool {
	if volume.body != "" || b.migrates {
		return true
	}
	if r.written[volume.id] || b.is(object.KindDaemonSet) || b.repeat != "" || b.replicas > 1 && !b.is(object.KindPod) || b.features["autoscale"] != "" {
		return false
	}
	r.written[volume.id] = true
	return true
}

// indented returns generated HCL with its nested blocks indented, for people.
func indented(text, margin string) string {
	var out strings.Builder
	depth := 0
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "}" {
			depth--
		}
		out.WriteString(margin + strings.Repeat("  ", depth) + line + "\n")
		if strings.HasSuffix(line, "{") {
			depth++
		}
	}
	return out.String()
}
