package rights

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// This file has the rules for self-service namespaces: those that a stack creates by a grant for a
// pattern such as "pr-*", without the right on all namespaces. The stack records them, so that holders
// of such grants can change and destroy these and no others.

// anyNamespace is the right to write every namespace.
var anyNamespace = object.Right{May: object.MayWrite, Kind: object.KindNamespace}

// SelfService returns the self-service namespaces of a stack after the identity's changes, given those
// that it had before. The changes must be allowed.
func (x *View) SelfService(stack string, before []string, changes []object.PlannedChange) []string {
	names := before
	for i := range changes {
		c := &changes[i]
		if c.Ref.Kind != object.KindNamespace || c.After.IsZero() || c.After.Head().Stack != stack {
			continue
		}
		if ns, there := x.v.Get(c.Ref); there && ns.Head().Stack == stack {
			continue
		}
		names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return name == c.Ref.Name })
		if !x.has(anyNamespace) {
			names = append(names, c.Ref.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return names
}

func (x *View) isSelfService(ns *object.Namespace) bool {
	stack, ok := state.Find[*object.Stack](x.v, object.Ref{Kind: object.KindStack, Name: ns.Stack})
	return ok && slices.Contains(stack.Spec.SelfService, ns.Name)
}

// patternGrants returns the grants that allow writing a namespace because a pattern matches its name,
// including those that need a reason. It returns none if the identity does not depend on them.
func (x *View) patternGrants(r object.Ref) []*object.Grant {
	if r.Kind != object.KindNamespace || r.Name == object.DefaultNamespace || x.has(anyNamespace) {
		return nil
	}
	right := object.Right{May: object.MayWrite, Kind: object.KindNamespace, Namespace: r.Name}
	return slices.DeleteFunc(slices.Clone(x.held.wide), func(g *object.Grant) bool {
		return decide([]*object.Grant{g}, right, x.now, true).By == nil ||
			!slices.ContainsFunc(g.Spec.Namespaces, func(n string) bool { return isOpen(n) && fits(n, r.Name) })
	})
}

// mayServeItself reports whether some change of the namespace at an address may be allowed by a pattern.
func (x *View) mayServeItself(r object.Ref) bool {
	if len(x.patternGrants(r)) == 0 {
		return false
	}
	ns, there := state.Find[*object.Namespace](x.v, r)
	return !there || x.isSelfService(ns)
}

// writeNamespace returns the missing right for the change of a namespace by the holder of grants for
// patterns that match it. stacks and changes are those of Write.
func (x *View) writeNamespace(grants []*object.Grant, c *object.PlannedChange, stacks []string, changes []object.PlannedChange) *Missing {
	verb, why := string(c.Op()), ""
	before, there := state.Find[*object.Namespace](x.v, c.Ref)
	after, _ := c.After.Object.(*object.Namespace)
	switch {
	case there && !x.isSelfService(before):
		why = "it was not created by a grant for a pattern"
	case there && (!slices.Contains(stacks, before.Stack) || after != nil && !slices.Contains(stacks, after.Stack)):
		why = "it can be changed only as a part of the stack " + before.Stack
	case there && after == nil:
		why = x.leftUnconfined(before, changes)
	case after == nil: // there is nothing to delete
	case there && !maps.Equal(before.Labels, after.Labels), !there && len(after.Labels) > 0:
		why = "the labels of a namespace can give access to others, because policies select by them"
	case there && !reflect.DeepEqual(before.Spec.MaxPriority, after.Spec.MaxPriority), !there && after.Spec.MaxPriority != nil:
		why = "max_priority lets its pods preempt those of other namespaces"
	case there && after.Stack == before.Stack:
	case !slices.Contains(stacks, after.Stack):
		why = "it can be created only by applying a stack"
	case !namedAfter(after.Stack, after.Name):
		why = fmt.Sprintf("the name of its stack must contain its own, as in %q", "app-"+after.Name)
	case !there:
		if grants, why = x.withoutQuotas(grants); why == "" {
			grants, why = x.belowLimits(grants, changes)
		}
	}
	if why != "" {
		return x.Need(c.Ref, verb, anyNamespace, why)
	}
	d := decide(grants, object.Right{May: object.MayWrite, Kind: object.KindNamespace, Namespace: c.Ref.Name}, x.now, x.reason)
	if d.By == nil {
		return x.missing(c.Ref, verb, anyNamespace, "", d) // it needs a reason
	}
	x.used[d.By.Ref()] = d.By.Version
	return nil
}

// withoutQuotas returns the grants by which a new namespace evades no quota, or why there is none. A
// grant that names the kind namespace, or limits their number, allows new ones explicitly.
func (x *View) withoutQuotas(grants []*object.Grant) (free []*object.Grant, why string) {
	free = slices.DeleteFunc(grants, func(g *object.Grant) bool {
		if slices.Contains(g.Spec.Kinds, string(object.KindNamespace)) || g.Spec.MaxNamespaces > 0 {
			return false
		}
		for ns := range state.All[*object.Namespace](x.v, object.KindNamespace) {
			if ns.Spec.Quota != nil && covers(&g.Spec, "", ns.Name) && !x.isSelfService(ns) {
				why = fmt.Sprintf("a new namespace would evade the quota of %s, which %s also covers", ns.Name, g.Ref().Address())
				return true
			}
		}
		return false
	})
	if len(free) > 0 {
		return free, ""
	}
	return nil, why
}

// belowLimits returns the grants whose max_namespaces allows the namespaces after some changes, or why there is none.
func (x *View) belowLimits(grants []*object.Grant, changes []object.PlannedChange) (free []*object.Grant, why string) {
	all := map[string]bool{}
	for ns := range x.v.List(object.KindNamespace) {
		all[ns.Head().Name] = true
	}
	for i := range changes {
		if c := &changes[i]; c.Ref.Kind == object.KindNamespace && !c.After.IsZero() {
			all[c.Ref.Name] = true
		}
	}
	for _, g := range grants {
		matching := slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
			return !slices.ContainsFunc(g.Spec.Namespaces, func(pattern string) bool { return isOpen(pattern) && fits(pattern, name) })
		})
		if most := g.Spec.MaxNamespaces; most == 0 || len(matching) <= most {
			free = append(free, g)
		} else {
			why = fmt.Sprintf("%s has max_namespaces = %d, and there would be %s; destroy one of the others first", g.Ref().Address(), most, strings.Join(matching, ", "))
		}
	}
	if len(free) > 0 {
		return free, ""
	}
	return nil, why
}

// purges reports whether a change only ends the retention of a destroyed volume, which may have outlived its namespace.
func purges(c *object.PlannedChange) bool {
	before, was := c.Before.Object.(*object.PersistentVolume)
	after, is := c.After.Object.(*object.PersistentVolume)
	staysDestroyed := was && is && before.Destroyed() && after.Destroyed()
	return staysDestroyed && after.Spec.Until.Before(before.Spec.Until)
}

// leftUnconfined returns why a namespace cannot be deleted if objects would remain without its quota
// and isolation, which a policy may require. Volumes may remain, since a destroy can keep their data.
func (x *View) leftUnconfined(ns *object.Namespace, changes []object.PlannedChange) string {
	if ns.Spec.Quota == nil && len(ns.Spec.Isolate) == 0 {
		return ""
	}
	remains := map[object.Ref]bool{}
	for o := range x.v.Declared(state.InNamespace(ns.Name)) {
		remains[o.Ref()] = true
	}
	for i := range changes {
		remains[changes[i].Ref] = !changes[i].After.IsZero()
	}
	for r, stays := range remains {
		if stays && r.Namespace == ns.Name && r.Kind != object.KindVolume {
			return "other objects would remain in it without its quota and isolation, so destroy them first"
		}
	}
	return ""
}

// namedAfter reports whether the name of a stack contains that of a namespace, between hyphens.
func namedAfter(stack, namespace string) bool {
	return strings.Contains("-"+stack+"-", "-"+namespace+"-")
}

// newStack returns the missing right to take the name of a stack. Names are cluster-wide, and others
// read outputs by them, so an identity that can write only in self-service namespaces must name its
// stacks after one of these.
func (x *View) newStack(name string, changes []object.PlannedChange) *Missing {
	if slices.ContainsFunc(changes, func(c object.PlannedChange) bool {
		return c.Ref.Kind == object.KindNamespace && !c.After.IsZero() && namedAfter(name, c.Ref.Name)
	}) {
		return nil
	}
	why := "it may write in no namespace"
	for _, g := range x.held.all {
		if g.Spec.Ended(x.now) || slices.Index(object.Levels, g.Spec.May) < slices.Index(object.Levels, object.MayWrite) {
			continue
		}
		why = "the name of the stack must contain that of its namespace"
		if slices.ContainsFunc(g.Spec.Namespaces, func(n string) bool { return n == "*" || !isOpen(n) || fits(n, object.DefaultNamespace) }) {
			return nil
		}
		for ns := range state.All[*object.Namespace](x.v, object.KindNamespace) {
			if slices.ContainsFunc(g.Spec.Namespaces, func(n string) bool { return fits(n, ns.Name) }) && (namedAfter(name, ns.Name) || !x.isSelfService(ns)) {
				return nil
			}
		}
	}
	return x.Need(object.Ref{Kind: object.KindStack, Name: name}, "create", object.Right{May: object.MayWrite, Kind: object.KindStack}, why)
}
