package hcl

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/hashicorp/hcl/v2"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/funcs"
	"github.com/berthdev/berth/hcl/internal/mark"
	"github.com/berthdev/berth/hcl/internal/syntax"
	"github.com/berthdev/berth/hcl/internal/values"
)

// resourceType is a compiled resource type: its files are parsed once for all instances.
type resourceType struct {
	object    *object.ResourceType
	home      *directory
	host      *run // of which the runs of instances are modules
	variables map[string]*variable
	declared  *object.ResourceType // as the configuration declares it; nil for types of the masters
	broken    hcl.Diagnostics      // mistakes of syntax, with which nothing can be evaluated

	lenient func() *hcl.EvalContext // the functions of previews
}

// instanceAttributes have a meaning of their own in a resource block, so no variable of a type can
// have their names. Only name and namespace can be variables: they get those of the instance.
var instanceAttributes = []string{"count", "for_each", "enabled", "depends_on", "lifecycle"}

// compile parses the files of a resource type. shown is the directory's name in messages; if it is
// empty, the name follows from the source.
func compile(t *object.ResourceType, shown string) *resourceType {
	if shown == "" {
		if shown = "resource_type." + t.Name; beside(t.Spec.Source) {
			shown = strings.TrimPrefix(t.Spec.Source, "./")
		}
	}
	texts := filesOf(t.Spec.Files)
	home := &directory{path: ".", rel: ".", shown: shown}
	r := newRun("", Options{})
	r.home, r.resource = home, &object.Instance{}
	r.lib = &library{root: ".", shown: shown, dirs: map[string]*directory{}, files: r.files, labels: map[string]string{}, texts: texts}
	r.root = &hcl.EvalContext{Functions: funcs.InType(texts, &r.lib.originals)}
	sources, diags := home.parse(r.lib)
	for _, s := range sources {
		r.files[s.Name], r.lib.labels[s.Name] = s.Data, "type/"+t.Name+"/"+s.Name
	}
	if len(sources) == 0 {
		diags = append(diags, &hcl.Diagnostic{Severity: hcl.DiagError, Summary: "Not a resource type", Detail: "There is no *.hcl file in the source of resource_type." + t.Name + "."})
	}
	if !diags.HasErrors() {
		diags = append(diags, r.lib.read(home)...)
	}
	c := &resourceType{object: t, home: home, host: r, variables: r.variables, broken: diags}
	c.lenient = sync.OnceValue(func() *hcl.EvalContext { return funcs.Lenient(r.root) })
	for _, name := range keys(home.variables) {
		r.readVariable(home.variables[name])
	}
	return c
}

// check returns the mistakes in a type, as far as they show without an instance.
func (t *resourceType) check() hcl.Diagnostics {
	if t.broken.HasErrors() {
		return t.broken
	}
	in := &object.Instance{Meta: object.Meta{Kind: object.InstanceKind(t.object.Name), Namespace: object.DefaultNamespace, Name: "name"}}
	m := t.run(in, Options{Unset: true})
	m.prefix = ""
	m.evaluateModule(t.home)
	m.owners(m.declarations())
	return distinct(slices.Concat(t.broken, t.host.diags, m.diags))
}

// run returns the run of an instance, without the values of its variables.
func (t *resourceType) run(in *object.Instance, o Options) *run {
	m := newRun("", o)
	m.parent, m.lib, m.home, m.root, m.resource = t.host, t.host.lib, t.home, t.host.root, in
	m.stack, m.namespace, m.prefix = in.Stack, in.Namespace, in.DeclaredAt()+"."
	m.paths = m.pathsFor(t.home)
	if o.standIns {
		m.root = t.lenient()
	}
	for name, value := range map[string]string{"name": in.Name, "namespace": in.Namespace} {
		if t.variables[name] != nil {
			m.given[name] = given{value: cty.StringVal(value)}
		}
	}
	return m
}

// settable returns the names of the variables that an instance can set, sorted. The others are its name
// and namespace, and those of the controller.
func (t *resourceType) settable() []string {
	return slices.DeleteFunc(keys(t.variables), func(v string) bool { return v == "name" || v == "namespace" || t.object.Controlled(v) })
}

// inputs are the places of the variables in the block of an instance, by name. Nil: they are not known,
// and mistakes in variables have no place.
type inputs map[string]*hcl.Range

// wrongVariable reports a mistake in the value of a variable: where an instance sets it, or else at the
// variable itself.
func (r *run) wrongVariable(v *variable, summary, detail string) {
	src := v.blk.Body.Src
	d := diag.At(src.Range(v.blk.Head), summary, "%s", detail)
	if r.ofInstance() {
		d.Subject = r.given[v.name].at
		d.Extra = diag.About{Address: r.resource.DeclaredAt(), Path: v.name}
	}
	r.diags = append(r.diags, d)
}

// ofInstance reports whether the variables of a run are those of an instance of a resource type.
func (r *run) ofInstance() bool { return r.resource != nil && r.from == nil }

// expand evaluates a type for an instance. With Options.Unset, variables that it does not have are
// unknown.
func (t *resourceType) expand(in *object.Instance, o Options, at inputs) (*run, hcl.Diagnostics) {
	if t.broken.HasErrors() {
		return nil, t.broken
	}
	encrypted := hasEncryptedValues(in) // only without masters, which decrypt first
	o.standIns = o.standIns || encrypted
	m := t.run(in, o)
	m.assignInstance(t, at)
	if m.diags.HasErrors() {
		return m, m.diags
	}
	m.evaluateModule(t.home)
	if !m.diags.HasErrors() && !o.Unset && !(encrypted && at != nil) { // the masters evaluate it again
		for _, n := range m.evaluated() {
			m.add(n.unknown)
		}
	}
	return m, m.diags
}

// assignInstance sets the inputs of a run to the variables of its instance.
func (r *run) assignInstance(t *resourceType, at inputs) {
	in := r.resource
	set := func(name string, text object.Value) {
		if t.variables[name] == nil {
			r.general("No such variable", "%s sets %q, and resource_type.%s has no such variable.%s", in.DeclaredAt(), name, t.object.Name, diag.Hint(name, keys(t.variables), ""))
			return
		}
		v, err := values.FromJSON(text)
		if err != nil {
			r.general("Invalid value", "The value of %q of %s is not JSON.", name, in.DeclaredAt())
			return
		}
		r.given[name] = given{value: v, at: at[name]}
	}
	for _, name := range keys(in.Spec.Vars) {
		set(name, in.Spec.Vars[name])
	}
	for _, name := range keys(in.Spec.Controlled) {
		if t.object.Controlled(name) { // not so after the type has changed
			set(name, in.Spec.Controlled[name])
		}
	}
	for name, value := range in.SensitiveValues() {
		if _, own := in.Spec.Secrets[name]; !own && !t.object.Controlled(name) {
			continue
		}
		text, ok := value.Reveal()
		if !ok && value.Encrypted == "" {
			r.general("Value not available", "The value of the sensitive variable %q of %s is encrypted here.", name, in.DeclaredAt())
			continue
		}
		set(name, object.Value(cmp.Or(text, value.Encrypted)))
		if g, ok := r.given[name]; ok { // it stays sensitive, whatever this version of the type declares
			g.value = withoutCiphertexts(g.value, ok).Mark(mark.Sensitive{})
			r.given[name] = g
		}
	}
	if r.opts.Unset {
		return
	}
	for _, name := range t.object.Spec.Controls {
		if v := t.variables[name]; v != nil && v.def == cty.NilVal && r.given[name].value == cty.NilVal {
			r.given[name] = given{value: cty.NullVal(cty.DynamicPseudoType)} // its controller has not written it yet
		}
	}
}

// missingVariable reports a variable that an instance does not set.
func (r *run) missingVariable(v *variable) {
	if r.opts.Unset {
		v.value = cty.UnknownVal(v.typ.WithoutOptionalAttributesDeep())
		return
	}
	r.wrongVariable(v, "Missing input", fmt.Sprintf("%s needs %q, which has no default.", r.resource.DeclaredAt(), v.name))
	v.failed = true
}

// belong notes on an object which instance makes it. Its pods get the instance's label, and so do the
// selectors that are to find these pods only.
func (r *run) belong(o object.Object) {
	in := r.resource
	o.Head().Instance = in.Ref()
	with := func(labels map[string]string) map[string]string {
		out := make(map[string]string, len(labels)+1)
		maps.Copy(out, labels)
		out[object.InstanceLabel] = in.PodLabel()
		return out
	}
	if t := object.TemplateOf(o); t != nil {
		t.Labels = with(t.Labels)
		for i := range t.Avoid {
			t.Avoid[i].Labels = with(t.Avoid[i].Labels)
		}
	}
	switch x := o.(type) {
	case *object.Service:
		if len(x.Spec.Selector) > 0 {
			x.Spec.Selector = with(x.Spec.Selector)
		}
	case *object.NetworkPolicy:
		x.Spec.Selector = with(x.Spec.Selector)
	}
}

// refuseInType reports blocks that have no meaning in a resource type.
func (r *run) refuseInType(k *syntax.Block, info object.KindInfo) bool {
	why := ""
	switch {
	case k.Kind == "image":
		why = "The masters evaluate resource types, and they build no images. Declare the image where the type is used, and pass image.NAME.ref in a variable."
	case k.Kind == "data":
		why = "What a resource type makes depends on its variables alone. Read the object where the type is used, and pass the value by a variable."
	case k.Kind == string(object.KindResource), k.Kind == string(object.KindResourceType):
		why = "A resource type cannot be made of resource types. Use a module: module \"NAME\" { source = \"./DIR\" }."
	case k.Kind == "import", k.Kind == "moved", k.Kind == "removed":
		why = "The objects of a resource type belong to its instances, in many stacks. Keep the names of objects that are to stay."
	case info.Declared && !info.Namespaced:
		why = "All that a resource type makes is in the namespace of the instance, and a " + k.Kind + " is in none."
	default:
		if a := k.Body.Attr("namespace"); a != nil && info.Declared {
			r.wrong(k.Body.Src, a.NameAt, "Not in a resource type", "All that a resource type makes is in the namespace of the instance. Remove the attribute.")
		}
		return false
	}
	r.wrong(k.Body.Src, k.Head, "Not in a resource type", "%s", why)
	return true
}

// expansion returns what an instance makes, after expand without errors.
func (r *run) expansion(t *resourceType) (plan.Expansion, hcl.Diagnostics) {
	all := r.declarations()
	owners := r.owners(all)
	out := plan.Expansion{Objects: r.declare(all, owners), Outputs: map[string]object.Value{}}
	for _, x := range out.Objects {
		if paths := object.Reaches(x.Object); len(paths) > 0 && !t.object.Spec.Host {
			d := owners[x.Object.Ref()] // services of sets have none, and reach nothing
			r.wrong(d.src, d.blk.Locate(paths[0]), "Access to the node", "%s gives access to the node. Write host = true into resource_type %q if everyone who can write a %s should have that access.", paths[0], t.object.Name, t.object.Name)
		}
	}
	for _, name := range keys(r.outputs) {
		if o := r.outputs[name]; !o.value.ContainsMarked() {
			out.Outputs[name] = values.ToJSON(o.value, cty.DynamicPseudoType)
		}
	}
	return out, r.diags
}
