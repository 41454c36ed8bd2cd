package hcl

import (
	"crypto/sha256"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/hcl/v2"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/hcl/internal/decode"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// Types compiles resource types and expands their instances. It keeps the types that it has compiled
// last. The zero value is ready for use, by several goroutines at once.
type Types struct {
	// MostObjects limits the objects and modules of one instance; 0 means no limit.
	MostObjects int

	mu     sync.Mutex
	kept   map[[sha256.Size]byte]*keptType // by content
	recent map[uintptr]*keptType           // by the address of their files, which are never changed
	uses   uint64
}

var _ plan.Types = (*Types)(nil)

// keptType is a type that is compiled once.
type keptType struct {
	once sync.Once
	typ  *resourceType
	from *object.ResourceType
	key  [sha256.Size]byte
	used uint64
}

// mostTypes is the number of compiled types that are kept.
const mostTypes = 256

// Check returns the mistakes in a type's module.
func (x *Types) Check(t *object.ResourceType) object.Diagnostics {
	c := x.compiled(t)
	diags := c.check()
	for _, name := range t.Spec.Controls {
		if problem := c.uncontrollable(name); problem != "" && !c.broken.HasErrors() {
			diags = append(diags, &hcl.Diagnostic{Severity: hcl.DiagError, Summary: "Invalid controls", Detail: problem})
		}
	}
	return c.diagnostics(diags)
}

// Expand returns what a type makes for an instance.
func (x *Types) Expand(t *object.ResourceType, in *object.Instance) (plan.Expansion, object.Diagnostics) {
	return x.expand(t, in, Options{})
}

func (x *Types) expand(t *object.ResourceType, in *object.Instance, o Options) (plan.Expansion, object.Diagnostics) {
	c := x.compiled(t)
	if x.MostObjects > 0 {
		o.objects = &objectBudget{most: int64(x.MostObjects)}
	}
	m, diags := c.expand(in, o, nil)
	if diags.HasErrors() {
		return plan.Expansion{}, c.diagnostics(diags)
	}
	out, diags := m.expansion(c)
	if diags.HasErrors() {
		return plan.Expansion{}, c.diagnostics(diags)
	}
	return out, c.diagnostics(diags)
}

// diagnostics converts mistakes in the type's files.
func (t *resourceType) diagnostics(diags hcl.Diagnostics) object.Diagnostics {
	if len(diags) == 0 {
		return nil
	}
	out := fromHCL(distinct(diags), t.host.files)
	out.Sort()
	return out
}

// compiled returns a compiled type, from those that are kept if it is among them.
func (x *Types) compiled(t *object.ResourceType) *resourceType {
	k := x.entry(t)
	k.once.Do(func() { k.typ = compile(t, "") })
	return k.typ
}

func (x *Types) entry(t *object.ResourceType) *keptType {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.uses++
	at := reflect.ValueOf(t.Spec.Files).Pointer()
	if k := x.recent[at]; k != nil && sameButFiles(k.from, t) {
		k.used = x.uses
		return k
	}
	if x.kept == nil {
		x.kept, x.recent = map[[sha256.Size]byte]*keptType{}, map[uintptr]*keptType{}
	}
	key := digestOf(t)
	k := x.kept[key]
	if k == nil {
		k = &keptType{from: t, key: key}
		x.kept[key] = k
		x.recent[at] = k // k.from keeps the files, so no others get their address
	}
	k.used = x.uses
	if len(x.kept) > mostTypes {
		x.drop()
	}
	return k
}

// drop removes the type that has not been used for the longest time.
func (x *Types) drop() {
	var oldest *keptType
	for _, k := range x.kept {
		if oldest == nil || k.used < oldest.used {
			oldest = k
		}
	}
	delete(x.kept, oldest.key)
	delete(x.recent, reflect.ValueOf(oldest.from.Spec.Files).Pointer())
}

// sameButFiles reports whether two types differ in their files at most, as far as it matters to their
// instances.
func sameButFiles(a, b *object.ResourceType) bool {
	return a.Name == b.Name && a.Spec.Source == b.Spec.Source && a.Spec.Host == b.Spec.Host && a.Spec.Controller == b.Spec.Controller && slices.Equal(a.Spec.Controls, b.Spec.Controls)
}

// digestOf returns a hash of what sameButFiles compares, and the files.
func digestOf(t *object.ResourceType) [sha256.Size]byte {
	h := sha256.New()
	fmt.Fprintf(h, "%q %q %t %q %q\n", t.Name, t.Spec.Source, t.Spec.Host, t.Spec.Controller, t.Spec.Controls)
	for _, name := range keys(t.Spec.Files) {
		fmt.Fprintf(h, "%q %d\n", name, len(t.Spec.Files[name]))
		_, _ = io.WriteString(h, t.Spec.Files[name]) // a hash returns no error
	}
	return [sha256.Size]byte(h.Sum(nil))
}

// objectBudget counts the objects and modules of an instance of a resource type.
type objectBudget struct {
	most int64
	made atomic.Int64
}

// take returns the repetitions of a block, or none and an error if they exceed the budget. It can be
// called on nil.
func (b *objectBudget) take(reps []repetition, k *syntax.Block, work *decode.Decoder) []repetition {
	if b == nil || b.made.Add(int64(len(reps))) <= b.most {
		return reps
	}
	work.Fail(k.Body.Src, k.Head, nil, "Too many objects", "With the %d of this block, the instance makes more than the limit of %d objects. Lower the number, or start the masters with a larger --plan-limit.", len(reps), b.most)
	return nil
}
