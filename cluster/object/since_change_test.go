package object

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/berthdev/berth/cluster/object/formats"
	"github.com/berthdev/berth/cluster/object/schema"
	"github.com/berthdev/berth/cluster/object/testformat"
)

// laterWords chooses some of the fields of all types; not labels, by which blocks are
// known, nor what every object has.
func laterWords(r *rand.Rand) (words []string) {
	for t := range structTypes() {
		if t == reflect.TypeFor[Meta]() || t == reflect.TypeFor[Ref]() {
			continue
		}
		label, labelled := schema.LabelField(t)
		for i := range t.NumField() {
			f := t.Field(i)
			name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
			if name == "" || name == "-" || labelled && i == label.Index || slices.Contains([]string{"meta", "spec", "status"}, name) {
				continue
			}
			words = append(words, t.Name()+"."+name)
		}
	}
	slices.Sort(words)
	r.Shuffle(len(words), func(i, j int) { words[i], words[j] = words[j], words[i] })
	// Format 1 cannot have lacked the host while it required one with tls.
	return slices.DeleteFunc(words[:len(words)/20], func(word string) bool { return word == "IngressSpec.host" })
}

// What a client of the first format reads of an object has only what that format knows,
// and when it writes that back unchanged, the object is as it was.
//
//tier:long
func TestOlderClientsLoseNothing(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		seed := rapid.Uint64().Draw(t, "seed")
		words := laterWords(rand.New(rand.NewPCG(seed, 2)))
		defer pretend(words...)()
		for _, k := range kinds {
			o := everyField(k, seed)
			if rev, ok := o.(*Revision); ok { // what only informs As leaves out, and nothing needs it
				rev.Spec.Readiness = nil
				for i := range rev.Spec.Changes {
					c := &rev.Spec.Changes[i]
					c.RunsToEnd, c.Replaces = false, false
				}
			}
			before := Digest(Any{o})
			older := As(Any{o}, 1)
			if n := Needs(older); n.Format != 1 {
				t.Fatalf("%s for format 1 still has %s\nlater: %q", k.Kind, n.What, words)
			}
			if Digest(Any{o}) != before {
				t.Fatalf("As changed the %s that it was given", k.Kind)
			}
			if (Digest(older) != before) != (Needs(o).Format > 1) {
				t.Fatalf("%s: As and Needs do not agree whether there is something later\nlater: %q", k.Kind, words)
			}
			if !k.Declared || older.IsZero() { // of a later kind it sees nothing
				continue
			}
			back := decoded(t, older)
			if back == nil {
				continue // the first format has no such kind
			}
			Keep(back, o, PartSpec, 1)
			Keep(back, o, PartStatus, 1)
			if Digest(Any{back}) != before {
				t.Fatalf("a %s that an older client wrote back unchanged is another one\nlater: %q", k.Kind, words)
			}
		}
	})
}

// decoded is a copy that shares nothing.
func decoded(t interface{ Fatal(...any) }, a Any) Object {
	b, err := Encode(a)
	if err != nil {
		t.Fatal(err)
	}
	var back Any
	if err := Decode(b, &back); err != nil {
		t.Fatal(err)
	}
	return back.Object
}

func TestNeeds(t *testing.T) {
	testformat.Later(t, "freeze", "Container.work_dir", "Container.pull=never", "PodTemplate.init", "Master.voter")
	if Format != formats.Newest()+unlisted()+1 {
		t.Errorf("Format is %d", Format)
	}
	pod := func(c ...Container) *Deployment {
		return &Deployment{Meta: Meta{Kind: KindDeployment}, Spec: DeploymentSpec{Pod: PodTemplate{Containers: c}}}
	}
	rows := []struct {
		v    any
		what string // empty: the first format
	}{
		{pod(Container{Name: "a", Pull: "always"}), ""},
		{pod(Container{Name: "a"}, Container{Name: "b", WorkDir: "/"}), "pod.containers.work_dir"},
		{pod(Container{Name: "a", Pull: "never"}), `pod.containers.pull = "never"`},
		{&Deployment{Meta: Meta{Kind: KindDeployment}, Spec: DeploymentSpec{Pod: PodTemplate{Init: []Container{{}}}}}, "pod.init"},
		{&Freeze{Meta: Meta{Kind: KindFreeze}}, "kind freeze"},
		{Changeset{Changes: []Change{{Object: Any{&Freeze{Meta: Meta{Kind: KindFreeze}}}}}}, "changes.object.kind freeze"},
		{[]Master{{Name: "m1"}, {Name: "m2", Voter: true}}, "voter"},
		{map[string]*Container{"x": nil, "y": {WorkDir: "/"}}, "work_dir"},
		{nil, ""},
		{(*PodTemplate)(nil), ""},
		{"text", ""},
	}
	for _, row := range rows {
		want := Need{Format: 1}
		if row.what != "" {
			want = Need{Format: Format, What: row.what}
		}
		if got := Needs(row.v); got != want {
			t.Errorf("%+v needs %+v, not %+v", row.v, got, want)
		}
	}
}

func TestAsLeavesOutLaterKinds(t *testing.T) {
	testformat.Later(t, "freeze")
	freeze, config := Any{&Freeze{Meta: Meta{Kind: KindFreeze, Name: "f"}}}, Any{&ConfigMap{Meta: Meta{Kind: KindConfigMap, Name: "c"}}}
	page := As(Page{Index: 3, Items: []Any{config, freeze, config}}, 1)
	if page.Index != 3 || len(page.Items) != 2 || page.Items[1] != config {
		t.Errorf("%+v", page)
	}
	if c := As(Change{Ref: freeze.Ref(), Object: freeze}, 1); !c.Object.IsZero() || c.Ref != freeze.Ref() {
		t.Errorf("%+v", c)
	}
	if all := As(&page, Format); all != &page {
		t.Error("a value for this format was copied")
	}
}

// Blocks without a label keep what an older client could not see, as long as the client
// does not remove them.
func TestKeepFindsBlocks(t *testing.T) {
	testformat.Later(t, "Constraint.prefer")
	row := func(text string) (list []Constraint) { // "zone:5" is a constraint on zone with prefer = 5
		for f := range strings.FieldsSeq(text) {
			c := Constraint{}
			c.Attribute, f, _ = strings.Cut(f, ":")
			_, _ = fmt.Sscan(f, &c.Prefer)
			list = append(list, c)
		}
		return list
	}
	for _, test := range []struct{ what, current, written, want string }{
		{"unchanged", "a:1 b:2 c:3", "a b c", "a:1 b:2 c:3"},
		{"in another order", "a:1 b:2 c:3", "c a b", "c:3 a:1 b:2"},
		{"one removed", "a:1 b:2 c:3", "a c", "a:1 c:3"},
		{"one edited", "a:1 b:2 c:3", "a x c", "a:1 x:2 c:3"},
		{"one added in front", "a:1 b:2", "x a b", "x a:1 b:2"},
		{"one added at the end", "a:1 b:2", "a b x", "a:1 b:2 x"},
		{"one removed, one edited", "a:1 b:2 c:3", "b x", "b:2 x:3"},
		{"two alike", "a:1 a:2", "a a", "a:1 a:2"},
		{"all removed", "a:1", "", ""},
		{"what it says all the same counts", "a:1 b:2", "a:7 b", "a:7 b:2"},
	} {
		current := &Deployment{Spec: DeploymentSpec{Pod: PodTemplate{Constraints: row(test.current)}}}
		o := &Deployment{Spec: DeploymentSpec{Pod: PodTemplate{Constraints: row(test.written)}}}
		Keep(o, current, "", 1)
		if want := row(test.want); !reflect.DeepEqual(o.Spec.Pod.Constraints, want) {
			t.Errorf("%s: %+v, not %+v", test.what, o.Spec.Pod.Constraints, want)
		}
	}
}

func TestKeepWithinMapsAndByLabel(t *testing.T) {
	testformat.Later(t, "Container.work_dir", "Output.description")
	current := &Deployment{Spec: DeploymentSpec{Pod: PodTemplate{Containers: []Container{{Name: "a", WorkDir: "/a"}, {Name: "b", WorkDir: "/b"}}}}}
	o := &Deployment{Spec: DeploymentSpec{Pod: PodTemplate{Containers: []Container{{Name: "new"}, {Name: "b", Image: "changed"}}}}}
	Keep(o, current, PartSpec, 1)
	if c := o.Spec.Pod.Containers; c[0].WorkDir != "" || c[1].WorkDir != "/b" || c[1].Image != "changed" {
		t.Errorf("%+v", c)
	}
	was := &Stack{Spec: StackSpec{Outputs: map[string]Output{"a": {Value: 1, Description: "A"}, "b": {Description: "B"}}}}
	stack := &Stack{Spec: StackSpec{Outputs: map[string]Output{"a": {Value: 2}, "c": {}}}}
	Keep(stack, was, PartSpec, 1)
	if want := map[string]Output{"a": {Value: 2, Description: "A"}, "c": {}}; !reflect.DeepEqual(stack.Spec.Outputs, want) {
		t.Errorf("%+v", stack.Spec.Outputs)
	}
}

// Zero stands for the default of a field that was added to a type: writing the default
// makes no difference, and neither does an upgrade.
func TestAddedDefaults(t *testing.T) {
	testformat.Later(t, "Container.pull", "Probe.period", "Probe.success")
	var c Container
	SetDefaults(&c)
	if c.Pull != "" || c.StopSignal != "SIGTERM" {
		t.Errorf("defaults: %+v", c)
	}
	if f := field(t, reflect.TypeFor[Container](), "pull"); f.Implied != "missing" || f.Default != "" || !slices.Contains(f.Enum, "") {
		t.Errorf("%+v", f)
	}
	p := Probe{}
	for _, test := range []struct {
		field string
		set   func()
		wrong bool
	}{
		{"period", func() { p.Period = Duration(5 * time.Second) }, false},
		{"success", func() { p.Success = 1 }, false},
		{"success", func() { p.Success = 0 }, true},
	} {
		test.set()
		f := field(t, reflect.TypeFor[Probe](), test.field)
		err := f.Imply(reflect.ValueOf(&p).Elem().Field(f.Index))
		if (err != nil) != test.wrong {
			t.Errorf("%s: %v", test.field, err)
		}
		if p.Period != 0 || p.Success != 0 {
			t.Errorf("%s is still written: %+v", test.field, p)
		}
	}
	p.Success = 2
	if schema.Unsay(reflect.ValueOf(&p).Elem()); p.Success != 2 {
		t.Error("another value than the default is lost")
	}
}

func field(t *testing.T, typ reflect.Type, name string) Field {
	t.Helper()
	for _, f := range schema.Fields(typ) {
		if f.Name == name {
			return f
		}
	}
	t.Fatalf("%s has no field %s", typ, name)
	return Field{}
}

func BenchmarkFormats(b *testing.B) {
	defer pretend("Container.work_dir")()
	pod := &Pod{Meta: Meta{Kind: KindPod, Namespace: "a", Name: "b", Labels: map[string]string{"a": "b"}}}
	pod.Spec.Pod = &PodTemplate{Containers: []Container{{Name: "a", Image: "b", Pull: "never"}, {Name: "c"}}}
	later := pod.Clone().(*Pod)
	later.Spec.Pod = &PodTemplate{Containers: []Container{{Name: "a", WorkDir: "/"}}}
	b.Run("Needs", func(b *testing.B) {
		for b.Loop() {
			Needs(pod)
		}
	})
	b.Run("As", func(b *testing.B) {
		for b.Loop() {
			As(Object(pod), 1)
		}
	})
	b.Run("As/later", func(b *testing.B) {
		for b.Loop() {
			As(Object(later), 1)
		}
	})
}
