package goapi

import (
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"iter"
	"slices"
	"strings"
)

// A name in the merged package consists of a prefix, the path of its package in the module, and its
// own name. The case of the prefix's first letter decides whether it counts as exported.
const (
	mergedPath     = "merged"
	exportedPrefix = "Exported:"
	hiddenPrefix   = "hidden:"
)

// merger copies the declarations of a module into one package. Types of other modules are shared.
type merger struct {
	module string
	pkg    *types.Package
	named  map[string]*types.Named
	params map[*types.TypeParam]*types.TypeParam
	err    error
}

// merge returns one package with the exported names of the given ones, and all types of the module
// that these lead to.
func merge(module string, list []*types.Package) (*types.Package, error) {
	m := &merger{module: module, pkg: types.NewPackage(mergedPath, mergedPath), named: map[string]*types.Named{}, params: map[*types.TypeParam]*types.TypeParam{}}
	for _, p := range list {
		for _, name := range p.Scope().Names() {
			if o := p.Scope().Lookup(name); o.Exported() {
				m.declare(o)
			}
		}
	}
	m.pkg.MarkComplete()
	return m.pkg, m.err
}

func (m *merger) owns(p *types.Package) bool {
	return p != nil && strings.HasPrefix(p.Path()+"/", m.module+"/")
}

func (m *merger) name(o types.Object) string {
	prefix := hiddenPrefix
	if o.Exported() && importable(o.Pkg().Path()) {
		prefix = exportedPrefix
	}
	return prefix + strings.TrimPrefix(o.Pkg().Path(), m.module+"/") + "." + o.Name()
}

// home returns the package of a field or method in the copy.
func (m *merger) home(o types.Object) *types.Package {
	if m.owns(o.Pkg()) {
		return m.pkg
	}
	return o.Pkg()
}

func (m *merger) declare(o types.Object) {
	scope, name := m.pkg.Scope(), m.name(o)
	switch o := o.(type) {
	case *types.Const:
		scope.Insert(types.NewConst(token.NoPos, m.pkg, name, m.copy(o.Type()), o.Val()))
	case *types.Var:
		scope.Insert(types.NewVar(token.NoPos, m.pkg, name, m.copy(o.Type())))
	case *types.Func:
		scope.Insert(types.NewFunc(token.NoPos, m.pkg, name, m.signature(o.Signature(), nil)))
	case *types.TypeName:
		if t := m.copy(target(o.Type())); o.IsAlias() {
			scope.Insert(types.NewTypeName(token.NoPos, m.pkg, name, t))
		}
	}
}

// target returns the type that a name stands for. A generic alias that only passes its parameters
// on stands for the generic type itself.
func target(t types.Type) types.Type {
	alias, _ := t.(*types.Alias)
	named, _ := types.Unalias(t).(*types.Named)
	if alias != nil && named != nil && slices.EqualFunc(slices.Collect(alias.TypeParams().TypeParams()), slices.Collect(named.TypeArgs().Types()),
		func(p *types.TypeParam, arg types.Type) bool { return p == arg }) {
		return named.Origin()
	}
	return t
}

func (m *merger) copy(t types.Type) types.Type {
	switch t := types.Unalias(t).(type) {
	case *types.Basic:
		return t
	case *types.Pointer:
		return types.NewPointer(m.copy(t.Elem()))
	case *types.Slice:
		return types.NewSlice(m.copy(t.Elem()))
	case *types.Array:
		return types.NewArray(m.copy(t.Elem()), t.Len())
	case *types.Map:
		return types.NewMap(m.copy(t.Key()), m.copy(t.Elem()))
	case *types.Chan:
		return types.NewChan(t.Dir(), m.copy(t.Elem()))
	case *types.Signature:
		return m.signature(t, nil)
	case *types.TypeParam:
		return m.param(t)
	case *types.Union:
		return types.NewUnion(collect(t.Terms(), func(x *types.Term) *types.Term { return types.NewTerm(x.Tilde(), m.copy(x.Type())) }))
	case *types.Interface:
		return m.iface(t, nil)
	case *types.Struct:
		fields, tags := make([]*types.Var, t.NumFields()), make([]string, t.NumFields())
		for i := range fields {
			f := t.Field(i)
			fields[i], tags[i] = types.NewField(token.NoPos, m.home(f), f.Name(), m.copy(f.Type()), f.Embedded()), t.Tag(i)
		}
		return types.NewStruct(fields, tags)
	case *types.Named:
		origin := m.defined(t.Origin())
		if t.TypeArgs().Len() == 0 {
			return origin
		}
		instance, err := types.Instantiate(nil, origin, collect(t.TypeArgs().Types(), m.copy), false)
		m.err = errors.Join(m.err, err)
		return instance
	default:
		m.err = errors.Join(m.err, fmt.Errorf("cannot copy the type %s, which is a %T", t, t))
		return t
	}
}

// defined returns the one copy of a defined type, with its methods.
func (m *merger) defined(t *types.Named) *types.Named {
	if !m.owns(t.Obj().Pkg()) {
		return t
	}
	name := m.name(t.Obj())
	if known := m.named[name]; known != nil {
		return known
	}
	out := types.NewNamed(types.NewTypeName(token.NoPos, m.pkg, name, nil), nil, nil)
	m.named[name] = out
	m.pkg.Scope().Insert(out.Obj())
	out.SetTypeParams(collect(t.TypeParams().TypeParams(), m.param))
	if i, ok := t.Underlying().(*types.Interface); ok {
		out.SetUnderlying(m.iface(i, out))
	} else {
		out.SetUnderlying(m.copy(t.Underlying()))
	}
	for f := range t.Methods() {
		out.AddMethod(m.method(f, m.copy(f.Signature().Recv().Type())))
	}
	return out
}

func (m *merger) param(p *types.TypeParam) *types.TypeParam {
	if m.params[p] == nil {
		m.params[p] = types.NewTypeParam(types.NewTypeName(token.NoPos, m.pkg, p.Obj().Name(), nil), nil)
		m.params[p].SetConstraint(m.copy(p.Constraint()))
	}
	return m.params[p]
}

// iface copies an interface. Messages about its methods name the owner, unless that is nil.
func (m *merger) iface(t *types.Interface, owner types.Type) *types.Interface {
	methods := collect(t.ExplicitMethods(), func(f *types.Func) *types.Func { return m.method(f, owner) })
	return types.NewInterfaceType(methods, collect(t.EmbeddedTypes(), m.copy))
}

func (m *merger) method(f *types.Func, owner types.Type) *types.Func {
	return types.NewFunc(token.NoPos, m.home(f), f.Name(), m.signature(f.Signature(), owner))
}

func (m *merger) signature(s *types.Signature, owner types.Type) *types.Signature {
	variable := func(v *types.Var) *types.Var { return types.NewParam(token.NoPos, m.pkg, "", m.copy(v.Type())) }
	var receiver *types.Var
	if owner != nil {
		receiver = types.NewParam(token.NoPos, m.pkg, "", owner)
	}
	return types.NewSignatureType(receiver, collect(s.RecvTypeParams().TypeParams(), m.param), collect(s.TypeParams().TypeParams(), m.param),
		types.NewTuple(collect(s.Params().Variables(), variable)...), types.NewTuple(collect(s.Results().Variables(), variable)...), s.Variadic())
}

func collect[From, To any](list iter.Seq[From], convert func(From) To) (out []To) {
	for x := range list {
		out = append(out, convert(x))
	}
	return out
}
