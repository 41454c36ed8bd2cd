package scheduler

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// A volume on the disk of a node never moves, so the first pod that mounts it decides for all later
// users. Volumes that are mounted together therefore form a group, which has the nodes that suit
// all its users. Users join one by one. A user that would leave its group without a node stays out:
// it cannot run wherever the volumes are created, and it must not keep the others from running.

// together has the groups of the volumes that have no node yet, for one round.
type together struct {
	disks    *volumeState
	of       map[object.Ref]*volumeGroup
	usage    []state.Usage          // by node, as the round began; nil until it is needed
	promised map[string]state.Usage // by node: the requests of the groups that have it as their home
}

// volumeGroup is a set of new volumes that have to be created on one node.
type volumeGroup struct {
	volumes []*object.PersistentVolume
	nodes   []int32                 // that suit all users, as indexes of volumeState.allNodes
	need    map[string]object.Bytes // by class, without what is reserved on home
	lasting state.Usage             // the requests of the users that keep running
	passing state.Usage             // the largest requests of the users that end
	home    string                  // the node that it is tied to by a volume that is there
	claimed bool                    // this round has chosen its home
	users   []object.Ref            // the last ones that joined, for messages

	limit *limit      // see limitOf
	wants state.Usage // what was free on each node of limit
}

// groups returns the groups of new volumes. It computes them on first use.
func (s *volumeState) groups() *together {
	if s.together != nil {
		return s.together
	}
	t := &together{disks: s, of: map[object.Ref]*volumeGroup{}, promised: map[string]state.Usage{}}
	s.together = t
	users := newOutlook(s.v, s.running.in(s.v)).users()
	count := map[*object.PersistentVolume]int{}
	for _, u := range users {
		for _, x := range u.volumes {
			count[x]++
		}
	}
	var unsuited []user
	for _, u := range users {
		// A single pod that has its new volumes to itself decides for no other.
		alone := u.pods <= 1 && !slices.ContainsFunc(u.volumes, func(x *object.PersistentVolume) bool { return count[x] > 1 || x.Spec.Node != "" })
		if !alone && !t.join(u) {
			unsuited = append(unsuited, u)
		}
	}
	// Requests and constraints can be corrected later, but volumes that are apart stay apart.
	for _, u := range unsuited {
		t.join(user{workload: u.workload, template: emptyTemplate, pods: 1, ends: true, volumes: u.volumes})
	}
	return t
}

// join merges the groups of a user's volumes. It returns false if no node would suit the result.
func (t *together) join(u user) bool {
	g, parts := t.merged(u)
	if g == nil {
		return false
	}
	nodes, suits := t.disks.allNodes(), u.template.NodeFilter(u.workload.Kind)
	grows := len(g.volumes) > 0 || len(parts) > 1 || g.home != "" // otherwise its nodes have the room already
	consider := func(i int32) {
		n := nodes[i]
		for _, part := range parts {
			if _, ok := slices.BinarySearch(part.nodes, i); !ok {
				return
			}
		}
		if suits(n) && holds(n, state.Usage{}, largest(g.lasting, g.passing)) && (!grows || t.hasRoom(g, n)) {
			g.nodes = append(g.nodes, i)
		}
	}
	if g.home == "" {
		for i := range nodes {
			consider(int32(i))
		}
	} else if i, ok := t.index(g.home); ok {
		consider(i)
	}
	if len(g.nodes) == 0 {
		return false
	}
	// The largest part becomes the group, so that a volume changes its group only a few times.
	into := &volumeGroup{}
	if len(parts) > 0 {
		into = slices.MaxFunc(parts, func(a, b *volumeGroup) int { return cmp.Compare(len(a.volumes), len(b.volumes)) })
	}
	for _, part := range parts {
		if part.home != "" {
			t.promised[part.home] = plus(t.promised[part.home], part.lasting, -1)
		}
		if part != into {
			g.volumes = append(g.volumes, part.volumes...)
		}
	}
	for _, x := range g.volumes {
		t.of[x.Ref()] = into
	}
	g.volumes = append(into.volumes, g.volumes...)
	*into = *g
	if g.home != "" {
		t.reserve(into, g.home)
	}
	return true
}

// merged returns the group that a user would be in, without nodes and with only the volumes that
// have no group yet, and the groups that it would replace. It returns nil if the user's volumes are
// tied to different nodes.
func (t *together) merged(u user) (g *volumeGroup, parts []*volumeGroup) {
	g = &volumeGroup{need: map[string]object.Bytes{}, users: []object.Ref{u.workload}}
	one := state.Usage{Pods: 1}
	one.CPU, one.Memory = u.template.Asks()
	if u.ends || u.pods == 0 {
		g.passing = one
	} else {
		g.lasting = plus(g.lasting, one, u.pods)
	}
	for _, x := range u.volumes {
		home, part := x.Spec.Node, t.of[x.Ref()]
		switch {
		case home != "":
		case part == nil:
			g.volumes = append(g.volumes, x)
			g.need[object.ClassName(x.Spec.Class)] += x.Spec.Size
		case !slices.Contains(parts, part):
			parts, home = append(parts, part), part.home
			for class, size := range part.need {
				g.need[class] += size
			}
			g.lasting, g.passing = plus(g.lasting, part.lasting, 1), largest(g.passing, part.passing)
			for _, r := range part.users {
				if len(g.users) <= namedUsers && !slices.Contains(g.users, r) {
					g.users = append(g.users, r)
				}
			}
		}
		if home != "" && g.home != "" && home != g.home {
			return nil, nil
		}
		g.home = cmp.Or(g.home, home)
	}
	return g, parts
}

// namedUsers is how many users of a group a rejection names.
const namedUsers = 3

// index returns the index of a node in volumeState.allNodes.
func (t *together) index(node string) (int32, bool) {
	i, ok := slices.BinarySearchFunc(t.disks.allNodes(), node, func(n *object.Node, name string) int { return cmp.Compare(n.Name, name) })
	return int32(i), ok
}

// reserve ties a group to a node, and keeps other volumes from taking the room that it needs there.
func (t *together) reserve(g *volumeGroup, node string) {
	for _, class := range slices.Sorted(maps.Keys(g.need)) {
		t.disks.takeRoom(roomKey{class, node}, g.need[class])
	}
	g.home, g.need = node, nil
	t.promised[node] = plus(t.promised[node], g.lasting, 1)
}

// reservedOn returns the node on which room is reserved for a new volume; "" if there is none.
func (t *together) reservedOn(x *object.PersistentVolume) string {
	if g := t.of[x.Ref()]; g != nil {
		return g.home
	}
	return ""
}

// narrow adds the limits of the groups of a pod's new volumes to its own. It leaves out a group
// whose nodes the pod could never use, which happens if its workload has not joined the group.
func (t *together) narrow(own limits, p *object.Pod, template *object.PodTemplate, fresh []*object.PersistentVolume) limits {
	for _, x := range fresh {
		g := t.of[x.Ref()]
		if g == nil || t.limitOf(g) == anywhere || slices.Contains(own, g.limit) {
			continue
		}
		suits, asks := template.NodeFilter(p.Owner.Kind), state.Usage{CPU: p.Spec.CPU, Memory: p.Spec.Memory, Pods: 1}
		if slices.ContainsFunc(g.nodes, func(i int32) bool {
			n := t.disks.allNodes()[i]
			return g.limit.admits(n) && own.admit(n) && (p.Spec.Within == nil || p.Spec.Within.Admits(n)) && suits(n) && holds(n, state.Usage{}, asks)
		}) {
			own = append(own, g.limit)
		}
	}
	return own
}

// limitOf returns the nodes on which a group may be created. Of those that suit its users, it
// prefers the nodes that could start all of them now, and then all that keep running.
func (t *together) limitOf(g *volumeGroup) *limit {
	if g.limit != nil {
		return g.limit
	}
	nodes := t.disks.allNodes()
	var names []string
	reserved := len(t.promised) > 0 // a group that formed later may have taken the room
	for _, wants := range []state.Usage{plus(g.lasting, g.passing, 1), g.lasting, {}} {
		for _, i := range g.nodes {
			if (wants == (state.Usage{}) || g.home == "" && t.canStart(i, wants)) && (!reserved || t.hasRoom(g, nodes[i])) {
				names = append(names, nodes[i].Name)
			}
		}
		if g.wants = wants; len(names) > 0 {
			break
		}
	}
	if len(names) == len(nodes) {
		g.limit = anywhere
		return g.limit
	}
	users := g.users[0].Address()
	for i, r := range g.users[1:] {
		if i+1 == namedUsers {
			users += " and others"
			break
		}
		users += ", " + r.Address()
	}
	where := "on a node that suits"
	if len(names) == 1 {
		where = "on " + names[0] + ", for"
	}
	g.limit = onlyOn(names, fmt.Sprintf("%s (%s %s)", object.UnplacedTogether, where, users))
	return g.limit
}

// hasRoom reports whether a node has room for all volumes of a group.
func (t *together) hasRoom(g *volumeGroup, n *object.Node) bool {
	for class, size := range g.need {
		if !t.disks.hasRoom(n, roomKey{class, n.Name}, size) {
			return false
		}
	}
	return true
}

// canStart reports whether a node takes new pods, and has so much free besides what is promised.
func (t *together) canStart(i int32, wants state.Usage) bool {
	nodes := t.disks.allNodes()
	if t.usage == nil {
		for _, n := range nodes {
			t.usage = append(t.usage, t.disks.v.UsageOf(n.Name))
		}
		for p := range t.disks.v.Ending() { // the choice must not depend on how fast they stop
			if at, ok := t.index(p.Spec.Node); ok {
				t.usage[at] = plus(t.usage[at], state.Usage{CPU: p.Spec.CPU, Memory: p.Spec.Memory, Pods: 1}, -1)
			}
		}
	}
	n := nodes[i]
	return n.Status.Condition == object.NodeReady && !n.Spec.Unschedulable && !n.Spec.Drain && holds(n, plus(t.usage[i], t.promised[n.Name], 1), wants)
}

// available reports whether the earlier pods of this round have left a node what the groups of some
// new volumes need. A group whose home they have chosen waits for the next round.
func (t *together) available(fresh []*object.PersistentVolume, n *object.Node) bool {
	for _, x := range fresh {
		g := t.of[x.Ref()]
		if g != nil && g.claimed {
			return false
		}
		if g == nil || g.home != "" || !t.limitOf(g).admits(n) {
			continue
		}
		if i, _ := t.index(n.Name); !t.hasRoom(g, n) || g.wants != (state.Usage{}) && !t.canStart(i, g.wants) {
			return false
		}
	}
	return true
}

// claim takes the room for a new volume on a node, and for the rest of its group.
func (t *together) claim(x *object.PersistentVolume, node string) {
	switch g := t.of[x.Ref()]; {
	case g != nil && g.home == "":
		t.reserve(g, node)
		g.claimed = true
	case g == nil || g.home != node:
		t.disks.takeRoom(roomOf(x, node), x.Spec.Size)
	}
}

// holds reports whether a node has room for requests besides those that it has.
func holds(n *object.Node, used, asks state.Usage) bool {
	sum := plus(used, asks, 1)
	return (asks.CPU == 0 || sum.CPU <= n.Status.CPU) && (asks.Memory == 0 || sum.Memory <= n.Status.Memory) && (n.Status.Pods == 0 || sum.Pods <= n.Status.Pods)
}

func plus(a, b state.Usage, times int) state.Usage {
	return state.Usage{CPU: a.CPU + b.CPU*object.CPU(times), Memory: a.Memory + b.Memory*object.Bytes(times), Pods: a.Pods + b.Pods*times}
}

func largest(a, b state.Usage) state.Usage {
	return state.Usage{CPU: max(a.CPU, b.CPU), Memory: max(a.Memory, b.Memory), Pods: max(a.Pods, b.Pods)}
}
