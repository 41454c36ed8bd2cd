package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// rejection is why one node does not fit.
type rejection struct {
	what string // "taint dedicated=gpu", "memory"
	free string // of a resource: how much is free; otherwise empty
	n    int64  // the same as a number
	asks string // of a resource: how much is requested
}

func (r rejection) String() string {
	if r.asks == "" {
		return r.what
	}
	return fmt.Sprintf("%s (asks %s, %s free)", r.what, r.asks, r.free)
}

// brief returns what is free, for sentences about one pod: "memory 1.1Gi free".
func (r rejection) brief() string {
	if r.asks == "" {
		return r.what
	}
	return r.what + " " + r.free + " free"
}

// reject returns why a node does not fit a class, the zero value if it does. It repeats the checks
// of score and partScore; a test checks that they agree.
func (k *kernel) reject(c *class, n int32) (first rejection) {
	k.rejections(c, n, func(r rejection) bool { first = r; return false })
	return first
}

// rejections yields each reason why a node does not fit, until yield returns false.
func (k *kernel) rejections(c *class, n int32, yield func(rejection) bool) {
	s, x := c.shape, &k.nodes[n]
	if !s.rejections(x.obj, func(why string) bool { return yield(rejection{what: why}) }) {
		return
	}
	for _, p := range s.ports {
		if slices.Contains(x.ports, p) && !yield(rejection{what: fmt.Sprintf("host port %d/%s taken", p.port, p.protocol)}) {
			return
		}
	}
	if key, free := x.deviceShortage(s); key != "" && x.obj.Status.Devices.Count(key) > 0 &&
		!yield(rejection{what: object.UnplacedDevices + key, asks: strconv.Itoa(s.devices[key]), free: strconv.Itoa(free), n: int64(free)}) {
		return
	}
	zone := k.domain("zone")
	near := func(t *tally, inZone bool) bool {
		if inZone {
			return t.in(zone)[zone.of[n]] > 0
		}
		return t.nodes[n] > 0
	}
	for _, w := range c.avoids {
		if w.prefer == 0 && near(w.matched, w.zone) && !yield(rejection{what: w.rejectionText()}) {
			return
		}
	}
	var avoided []string
	for _, t := range c.avoidedBy { // in the order in which the pods came
		if near(t.holders, t.zone) {
			avoided = append(avoided, t.text())
		}
	}
	slices.Sort(avoided)
	for _, text := range avoided {
		if !yield(rejection{what: "avoided by pods that avoid " + text}) {
			return
		}
	}
	if x.has.Pods > 0 && x.used.Pods >= x.has.Pods && !yield(rejection{what: "pod count (full)"}) {
		return
	}
	if free := max(0, x.has.CPU-x.used.CPU); s.cpu > free && !yield(rejection{what: "cpu", asks: s.cpu.String(), free: free.String(), n: int64(free)}) {
		return
	}
	if free := max(0, x.has.Memory-x.used.Memory); s.memory > free && !yield(rejection{what: "memory", asks: s.memory.Human(), free: bytesBelow(free, s.memory), n: int64(free)}) {
		return
	}
}

// bytesBelow returns a rounded text of free that does not look like enough.
func bytesBelow(free, ask object.Bytes) string {
	if free.Human() == ask.Human() {
		return free.String()
	}
	return free.Human()
}

// rejectionOf returns why a planned node is rejected; n is -1 when it no longer exists.
func (k *kernel) rejectionOf(c *class, n int32) rejection {
	if n < 0 {
		return rejection{what: "it does not exist any more"}
	}
	return k.reject(c, n)
}

// unfitReason returns why a class fits nowhere: each node counted under the first check that it
// fails, the most frequent first. Shapes cache it while no node changes.
func (k *kernel) unfitReason(c *class) string {
	s, end := c.shape, k.base+len(k.log)
	alone := len(c.avoids)+len(c.avoidedBy) == 0
	if alone && s.unfit != "" && s.unfitAt == end {
		return s.unfit
	}
	text := k.describeRejections(c)
	if alone {
		s.unfit, s.unfitAt = text, end
	}
	return text
}

// describeRejections computes the text of unfitReason.
func (k *kernel) describeRejections(c *class) string {
	if len(k.nodes) == 0 {
		return "0 of 0 nodes fit: no node has joined"
	}
	type group struct {
		rejection
		nodes int
		older []string // nodes to upgrade
	}
	var groups []group
	for n := range k.nodes {
		r := k.reject(c, int32(n))
		i := slices.IndexFunc(groups, func(g group) bool { return g.what == r.what })
		if i < 0 {
			i = len(groups)
			groups = append(groups, group{rejection: r})
		}
		groups[i].nodes++
		if strings.HasPrefix(r.what, olderRelease) {
			groups[i].older = append(groups[i].older, k.nodes[n].obj.Name)
		}
		if r.n > groups[i].n {
			groups[i].rejection = r
		}
	}
	slices.SortFunc(groups, func(a, b group) int {
		return cmp.Or(cmp.Compare(b.nodes, a.nodes), cmp.Compare(a.what, b.what))
	})
	var b strings.Builder
	fmt.Fprintf(&b, "0 of %d nodes fit: ", len(k.nodes))
	for i, g := range groups {
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "%d %s", g.nodes, g.what)
		if g.asks != "" {
			fmt.Fprintf(&b, " (asks %s, %s free at most)", g.asks, g.free)
		}
		if most := 10; len(g.older) > most {
			fmt.Fprintf(&b, " (%s and %d more)", strings.Join(g.older[:most], ", "), len(g.older)-most)
		} else if len(g.older) > 0 {
			fmt.Fprintf(&b, " (%s)", strings.Join(g.older, ", "))
		}
	}
	return b.String()
}
