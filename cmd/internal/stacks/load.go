package stacks

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/planner"
)

// Stack is a configuration to evaluate.
type Stack struct {
	Dir      string
	Name     string
	Cluster  string // the ID of the cluster that it is bound to, or ""
	Identity hcl.Identity
	// Options answer what none of the stacks declares. If Read is nil, there is no cluster.
	Options hcl.Options
	// New makes other stacks see its objects as on an empty cluster, so that Options.Read is not asked for them.
	New bool
}

// Identify sets the name and the cluster of a stack from its berth block, or reports why it cannot.
func (s *Stack) Identify() object.Diagnostics {
	id, parsed := hcl.IdentityWith(s.Dir, s.Options)
	s.Identity, s.Name, s.Cluster = id, id.Stack, id.Cluster
	if !parsed || hcl.DeclaresMachines(s.Dir) {
		_, found := hcl.Load(s.Dir, s.Options) // it ends with the syntax errors, or at the misplaced block
		return found
	}
	if err := cmp.Or(id.EnabledErr, id.StackErr, id.ClusterErr); err != nil && !id.Disabled {
		return object.Diagnostics{failure("Cannot identify a stack", "The berth block in %s cannot be evaluated: %v. With --all, its variables come from --var, --var-file, BERTH_VAR_NAME or their defaults.", s.Dir, err)}
	}
	return nil
}

// Check refuses stacks that cannot be in one plan.
func Check(all []Stack) (found object.Diagnostics) {
	named := map[string]*Stack{}
	var bound *Stack
	for i := range all {
		s := &all[i]
		if other := named[s.Name]; other != nil {
			found = append(found, failure("Duplicate stack name", "%s and %s are both the stack %s. Give each a name of its own in its berth block.", other.Dir, s.Dir, s.Name))
		}
		named[s.Name] = s
		switch {
		case s.Cluster == "":
		case bound == nil:
			bound = s
		case bound.Cluster != s.Cluster:
			found = append(found, failure("Stacks of different clusters", "%s is bound to the cluster %s, and %s to the cluster %s. A plan is for one cluster: plan their directories separately.", bound.Dir, bound.Cluster, s.Dir, s.Cluster))
		}
	}
	return found
}

func failure(summary, detail string, args ...any) object.Diagnostic {
	return object.Diagnostic{Severity: object.SeverityError, Summary: summary, Detail: fmt.Sprintf(detail, args...)}
}

// Load evaluates stacks that have passed Check. It returns their configurations, each after those that it
// reads, or nil if one has errors.
func Load(all []Stack) ([]*hcl.Configuration, object.Diagnostics) {
	return LoadWithout(all, Absent{})
}

// LoadWithout is Load for stacks that must not see some others.
func LoadWithout(all []Stack, absent Absent) ([]*hcl.Configuration, object.Diagnostics) {
	l := &loader{absent: absent, named: make(map[string]*entry, len(all))}
	for _, s := range all {
		e := &entry{Stack: s}
		l.entries, l.named[s.Name] = append(l.entries, e), e
	}
	for _, e := range l.entries {
		_ = l.load(e) // its errors are among the diagnostics
	}
	if l.found.HasErrors() {
		return nil, l.found
	}
	return l.loaded, l.found
}

// Conflicts reports the objects that several configurations declare. The masters find them in a plan, too.
func Conflicts(configs []*hcl.Configuration) (found object.Diagnostics) {
	declarer := map[object.Ref]string{}
	for _, c := range configs {
		for i := range c.Objects {
			x := &c.Objects[i]
			if other, twice := declarer[x.Object.Ref()]; twice {
				found = append(found, planner.ClaimedTwice(x, other))
			}
			declarer[x.Object.Ref()] = c.Stack
		}
	}
	return found
}

// errReported is the answer to a stack that reads one with errors.
var errReported = errors.New("the other stack has errors")

// loader evaluates a stack when another one first reads it. One stack is evaluated at a time: those that wait
// for it are blocked in their Options.Read or Options.Types, which hcl never calls concurrently.
type loader struct {
	absent    Absent
	entries   []*entry
	named     map[string]*entry
	declarers map[object.Ref]*entry // nil until a data block or an instance needs them
	open      []*entry              // being evaluated; each waits for the next
	loaded    []*hcl.Configuration
	found     object.Diagnostics
}

type entry struct {
	Stack
	done    bool
	config  *hcl.Configuration // nil after errors
	objects map[object.Ref]int // positions in its Objects; nil until another stack reads one
}

func (l *loader) load(e *entry) error {
	if at := slices.Index(l.open, e); at >= 0 {
		var names []string
		for _, x := range l.open[at:] {
			names = append(names, x.Name)
		}
		return cycle(append(names, e.Name))
	}
	if !e.done {
		o := e.Options
		o.Disabled = l.isDisabled
		o.Read = func(ref object.Ref) (object.Object, error) { return l.read(e, ref) }
		o.Types = func(name string) (hcl.FetchedType, error) { return l.resourceType(e, name) }
		if o.Service == nil {
			o.Service = e.current
		}
		l.open = append(l.open, e)
		config, found := hcl.Load(e.Dir, o)
		l.open, e.done, e.config = l.open[:len(l.open)-1], true, config
		l.report(found)
		if config != nil {
			// The cluster may still have the outputs of a disabled stack, which must not make the plan stale.
			config.MissingOutputs = slices.DeleteFunc(config.MissingOutputs, func(m object.MissingOutput) bool { return l.isDisabled(m.Stack) })
			l.loaded = append(l.loaded, config)
		}
	}
	if e.config == nil {
		return errReported
	}
	return nil
}

// cycle is the error for stacks that read each other. It begins and ends with the same name.
type cycle []string

func (c cycle) Error() string { return strings.Join(c, " -> ") }

// report keeps the diagnostics of a stack, without those that only follow from the errors of another.
func (l *loader) report(found object.Diagnostics) {
	for _, d := range found {
		if c := cycle(nil); errors.As(d.Cause, &c) {
			d.Summary, d.Detail = "Cycle of stacks", "These stacks read each other: "+c.Error()+". Move what they share into a stack of its own, or pass it in a variable."
		}
		if !errors.Is(d.Cause, errReported) {
			l.found = append(l.found, d)
		}
	}
}

// read answers a data block of a stack.
func (l *loader) read(by *entry, ref object.Ref) (object.Object, error) {
	from := l.named[ref.Name]
	if ref.Kind != object.KindStack {
		from = l.declarerOf(ref)
	}
	if from == nil {
		return l.remaining(by, ref)
	}
	if from == by {
		return by.current(ref)
	}
	if err := l.load(from); err != nil {
		return nil, err
	}
	if ref.Kind == object.KindStack {
		return from.plannedStack(), nil
	}
	if i, declares := from.position(ref); declares {
		return from.plannedObject(i)
	}
	return l.remaining(by, ref)
}

// resourceType returns a type that a stack has instances of and does not declare.
func (l *loader) resourceType(by *entry, name string) (hcl.FetchedType, error) {
	ref := object.Ref{Kind: object.KindResourceType, Name: name}
	if from := l.declarerOf(ref); from != nil && from != by {
		if err := l.load(from); err != nil {
			return hcl.FetchedType{}, err
		}
		if i, ok := from.position(ref); ok {
			return hcl.FetchedType{ResourceType: from.config.Objects[i].Object.(*object.ResourceType)}, nil
		}
	}
	return l.remainingType(by, name)
}

// declarerOf returns the stack that declares an object, or nil. The first call evaluates all stacks without a
// cluster to find that out, and repeats it for those that need the resource types of others.
func (l *loader) declarerOf(ref object.Ref) *entry {
	if l.declarers != nil {
		return l.declarers[ref]
	}
	l.declarers = map[object.Ref]*entry{}
	types := map[string]*object.ResourceType{}
	for left := l.entries; len(left) > 0; {
		configs := make([]*hcl.Configuration, len(left))
		_ = parallel.Each(len(left), func(i int) error { // the function returns no error
			configs[i] = left[i].sketch(types)
			return nil
		})
		known := len(types)
		var failed []*entry
		for i, c := range configs {
			if c == nil {
				failed = append(failed, left[i])
				continue
			}
			for _, x := range c.Objects {
				l.declarers[x.Object.Ref()] = left[i]
				if t, ok := x.Object.(*object.ResourceType); ok {
					types[t.Name] = t
				}
			}
		}
		if left = failed; len(types) == known {
			break
		}
	}
	// A stack that could not be evaluated may still be the one that is asked for. Its errors are then the cause.
	for _, e := range l.entries {
		for _, address := range hcl.Addresses(e.Dir) {
			if r := object.RefAt(address); r.Kind == object.KindResourceType && l.declarers[r] == nil {
				l.declarers[r] = e
			}
		}
	}
	return l.declarers[ref]
}
