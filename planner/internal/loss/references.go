package loss

import (
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// references finds the services and members that workloads use. Within a stack, objects record the references of their
// blocks. A reference to another stack leaves only a host name or an address in the settings.
type references struct {
	v         *state.Snapshot
	fronts    map[object.Ref][]object.Ref // the services of each workload
	instances map[object.Ref][]object.Ref // the services that each instance of a resource type declares
	hosts     map[host]object.Ref
	sets      map[object.Ref]object.Ref // of the members
	concealed map[string][]object.Ref   // by stack; see inSecrets
}

// host is a name that resolves in one namespace, or in all if the namespace is empty.
type host struct{ namespace, name string }

func newReferences(v *state.Snapshot, fronts map[object.Ref][]object.Ref) *references {
	x := &references{
		v: v, fronts: fronts, instances: map[object.Ref][]object.Ref{}, hosts: map[host]object.Ref{},
		sets: map[object.Ref]object.Ref{}, concealed: map[string][]object.Ref{},
	}
	for s := range state.All[*object.Service](v, object.KindService) {
		x.addService(s)
		if !s.Instance.IsZero() {
			x.instances[s.Instance] = append(x.instances[s.Instance], s.Ref())
		}
	}
	for set := range state.All[*object.StatefulSet](v, object.KindStatefulSet) {
		for i := range set.Replicas() {
			member := memberRef(set, i)
			x.sets[member] = set.Ref()
			for _, service := range fronts[set.Ref()] {
				x.addHost(member.Name+"."+service.Name, member)
			}
		}
	}
	return x
}

// NamesService reports whether a command or a variable of a workload has the name or the address of a service.
func NamesService(v *state.Snapshot, w object.Workload, s *object.Service) bool {
	x := &references{v: v, hosts: map[host]object.Ref{}}
	x.addService(s)
	return len(x.inSettings(w)) > 0
}

func (x *references) addService(s *object.Service) {
	x.addHost(s.Name, s.Ref())
	if s.Spec.Virtual() {
		x.hosts[host{name: s.Spec.Address}] = s.Ref()
	}
	for _, alias := range s.Spec.AliasNames() {
		x.hosts[host{s.Namespace, alias}] = s.Ref()
	}
}

func (x *references) addHost(name string, to object.Ref) {
	x.hosts[host{to.Namespace, name}] = to
	for _, suffix := range []string{"", ".svc", ".svc." + object.ClusterDomain} {
		x.hosts[host{name: name + "." + to.Namespace + suffix}] = to
	}
}

// serviceOf returns the service that has the name of a stateful set.
func serviceOf(set object.Ref) object.Ref {
	return object.Ref{Kind: object.KindService, Namespace: set.Namespace, Name: set.Name}
}

// of returns what a workload uses, except itself. If it names several members of a set, any of them will do.
func (x *references) of(w object.Object) (used []object.Ref) {
	found := map[object.Ref]bool{}
	x.collect(w, found)
	named := map[object.Ref]int{}
	for r := range found {
		named[x.sets[r]]++
	}
	for _, r := range slices.SortedFunc(maps.Keys(found), object.Ref.Compare) {
		switch set, isMember := x.sets[r]; {
		case set == w.Ref() || slices.Contains(x.fronts[w.Ref()], r):
		case isMember && named[set] > 1:
			used = append(used, serviceOf(set))
		case isMember || r.Kind == object.KindService:
			used = append(used, r)
		}
	}
	return used
}

// collect adds what an object refers to, directly or through config maps and secrets.
func (x *references) collect(o object.Object, found map[object.Ref]bool) {
	refs := slices.Concat(o.Head().After, x.inSettings(o))
	if t := object.TemplateOf(x.v.WithTemplate(o)); t != nil {
		refs = append(refs, t.ReadRefs(o.Head().Namespace)...)
	}
	if o.Ref().Kind == object.KindSecret {
		refs = append(refs, x.inSecrets(o.Head().Stack)...)
	}
	for _, r := range refs {
		if found[r] {
			continue
		}
		found[r] = true
		switch r.Kind {
		case object.KindConfigMap, object.KindSecret:
			if read, ok := x.v.Get(r); ok {
				x.collect(read, found)
			}
		case object.KindStatefulSet:
			found[serviceOf(r)] = true
		default:
			for _, service := range slices.Concat(x.fronts[r], x.instances[r]) {
				found[service] = true
			}
		}
	}
}

// inSecrets returns the hosts that a stack reads from the outputs of other stacks, and that appear in none of its
// settings. They can only have gone into its secrets, which plans do not open.
func (x *references) inSecrets(name string) []object.Ref {
	hosts, known := x.concealed[name]
	stack, ok := state.Find[*object.Stack](x.v, object.Ref{Kind: object.KindStack, Name: name})
	if known || !ok || len(stack.Spec.Uses) == 0 {
		return hosts
	}
	var visible []object.Ref
	namespaces := map[string]bool{}
	for o := range x.v.Declared(state.OfStack(name)) {
		visible = append(visible, x.inSettings(o)...)
		namespaces[o.Head().Namespace] = true
	}
	for _, use := range stack.Spec.Uses {
		other, ok := state.Find[*object.Stack](x.v, object.Ref{Kind: object.KindStack, Name: use.Stack})
		if !ok {
			continue
		}
		value, _ := json.Marshal(other.Spec.Outputs[use.Name].Value) // it was decoded from JSON
		for namespace := range namespaces {
			hosts = append(hosts, x.inText(namespace, use.Name+"="+string(value))...)
		}
	}
	x.concealed[name] = slices.DeleteFunc(hosts, func(r object.Ref) bool { return slices.Contains(visible, r) })
	return x.concealed[name]
}

// inSettings returns the hosts in a config map, or in the commands and variables of a workload's containers.
func (x *references) inSettings(o object.Object) (found []object.Ref) {
	add := func(text string) { found = append(found, x.inText(o.Head().Namespace, text)...) }
	if m, ok := o.(*object.ConfigMap); ok {
		for key, value := range m.Spec.Data {
			add(key + "=" + value)
		}
	}
	if t := object.TemplateOf(x.v.WithTemplate(o)); t != nil {
		for _, c := range t.Containers {
			add(strings.Join(slices.Concat(c.Command, c.Args), " "))
			for key, value := range c.Env {
				add(key + "=" + string(value))
			}
		}
	}
	return found
}

var (
	word = regexp.MustCompile(`[a-z0-9][-a-z0-9._]*`)
	// beforeHost and afterHost match what marks a single word as a host: a URL, a setting such as DB_HOST, or a port.
	beforeHost = regexp.MustCompile(`(//|@|(host|hostname|server|addr|address)s?["']?[ =:]+["']?| -h )$`)
	afterHost  = regexp.MustCompile(`^:[0-9]+\b`)
	// afterUser matches the rest of the credentials in a URL.
	afterUser = regexp.MustCompile(`^(:[^/@\s,]*)?@`)
)

// inText returns the services and members whose names or addresses are in a text.
func (x *references) inText(namespace, text string) (found []object.Ref) {
	const context = 40 // the bytes before a word that can mark it
	text = strings.ToLower(text)
	for _, at := range word.FindAllStringIndex(text, -1) {
		name := strings.TrimSuffix(text[at[0]:at[1]], ".")
		to, ok := x.hosts[host{namespace, name}]
		if !ok {
			to, ok = x.hosts[host{name: name}]
		}
		before, after := text[max(0, at[0]-context):at[0]], text[at[1]:]
		if !ok || afterUser.MatchString(after) || strings.HasPrefix(after, "://") {
			continue
		}
		if strings.Contains(name, ".") || beforeHost.MatchString(before) || afterHost.MatchString(after) {
			found = append(found, to)
		}
	}
	return found
}
