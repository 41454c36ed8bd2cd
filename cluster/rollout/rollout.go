package rollout

import "slices"

// Set counts the pods of one version. A set that is scaled down removes pods that are not available
// first.
type Set struct {
	Size      int // the requested number of pods
	Pods      int // existing pods that were not requested to stop
	Available int // of Pods: ready for long enough
	Stopping  int // pods that were requested to stop and have not ended yet
}

// Input is the current state of an update and its limits.
type Input struct {
	Want        int  // pods in the end
	Surge       int  // pods that may run beyond Want
	Unavailable int  // available pods that may be missing from Want
	Recreate    bool // stop all old pods before the first new one starts
	Paused      bool // keep the versions as they are; only scale to Want
	Scaled      bool // Want has changed since the sets were last scaled
	Canary      bool // stop at Target pods of the new version; old ones stay as far as Surge allows
	Target      int
	Hold        bool // with Canary: old pods are removed as new ones replace them, up to Target
	Keep        bool // old pods stay, and the update is done while they still run
	Back        bool // New has worked before, so old pods that are not available need not stay in case it does not
	Zone        *Zone
	New         Set
	Old         []Set // newest first
	Excused     int   // pods of New that the update does not wait for
	Tight       bool  // old pods have given up their room, so a canary must not bring them back
}

// Step has the size that each set should have now.
type Step struct {
	New     int
	Old     []int // in the order of Input.Old
	Changed bool  // some size differs from the current one
	Zone    int   // with Input.Zone: of New, the pods in the zone
	Done    bool  // the update is complete: Want pods of the new version are available, and no others exist
}

// Limits returns usable values of surge and unavailable: not negative, and not both 0. No update
// could take its first step without either, so surge becomes 1.
func Limits(want, surge, unavailable int) (int, int) {
	surge, unavailable = max(surge, 0), min(max(unavailable, 0), max(want, 0))
	if surge == 0 && unavailable == 0 {
		surge = 1
	}
	return surge, unavailable
}

// Next returns the next step. The sets may be scaled in any order: there are never more than
// Want+Surge pods and never fewer than Want-Unavailable available ones, unless it was so before.
// Everything that these limits allow happens at once. The update always ends if the new pods become
// available. Going back is the same with the versions exchanged: available pods of the version gone
// back to are kept.
func Next(in Input) Step {
	in.Want = max(in.Want, 0)
	in.Surge, in.Unavailable = Limits(in.Want, in.Surge, in.Unavailable)
	p := stepBuilder{Input: in, size: []int{in.New.Size}, sets: []Set{in.New}}
	for _, s := range in.Old {
		p.size, p.sets = append(p.size, s.Size), append(p.sets, s)
	}
	active := 0
	for _, n := range p.size {
		if n > 0 {
			active++
		}
	}
	switch {
	case in.Keep && !in.Paused:
		p.size[0] = in.Want
	case in.Recreate && !in.Paused:
		p.stopBeforeStart()
	case active <= 1 && in.Paused:
		p.sizeWhilePaused()
	case in.Scaled && active > 1 && (in.Paused || in.New.Size > 0):
		p.scaleAll()
	case in.Zone != nil && !in.Paused:
		p.replaceInZone()
	case !in.Paused:
		p.replaceOld()
	}
	out := Step{New: p.size[0], Old: p.size[1:]}
	if in.Zone != nil {
		out.Zone = in.Zone.New + p.grown
	}
	out.Done = out.New == in.Want && in.New.Pods <= in.Want && in.New.Available+in.Excused >= in.Want
	for i, s := range p.sets {
		out.Changed = out.Changed || p.size[i] != s.Size
		if i > 0 && (s.Size > 0 || s.Pods > 0) && !in.Keep {
			out.Done = false
		}
	}
	out.Done = out.Done && !out.Changed
	return out
}

// stepBuilder computes a step; index 0 is the new version.
type stepBuilder struct {
	Input
	size  []int
	sets  []Set
	grown int // new pods in the zone
}

// minAvailable returns how many available pods must be left.
func (p *stepBuilder) minAvailable() int { return p.Want - p.Unavailable }

// stopBeforeStart removes all old pods before the first new one starts.
func (p *stepBuilder) stopBeforeStart() {
	gone := true
	for i := 1; i < len(p.sets); i++ {
		p.size[i] = 0
		gone = gone && p.sets[i] == Set{} // a set with a size can have pods that leave their nodes, or be creating one
	}
	if gone || p.size[0] > p.Want {
		p.size[0] = p.Want
	}
}

// sizeWhilePaused scales the only version that has pods while the update is paused, or the new one
// if none has.
func (p *stepBuilder) sizeWhilePaused() {
	i := max(slices.IndexFunc(p.size, func(n int) bool { return n > 0 }), 0)
	p.size[i] = p.Want
}

// replaceOld adds new pods and removes old ones as far as the limits allow.
func (p *stepBuilder) replaceOld() {
	p.size[0] = min(p.size[0], p.Want)
	target, keep := p.Want, 0
	if p.Canary {
		target = min(max(p.Target, p.size[0], 0), p.Want)
		if keep = min(p.Want, p.Want+p.Surge-target); p.Hold {
			keep = p.Want - target
		}
		p.restoreOld(keep)
	}
	// A set that was scaled down may not have removed its pods yet, and one that was scaled up will
	// have them soon: both count.
	there := 0
	for i, s := range p.sets {
		there += max(p.size[i], s.Pods)
	}
	if room := p.Want + p.Surge - there; room > 0 {
		p.size[0] += min(room, target-p.size[0])
	}

	available, total := 0, 0
	for i, s := range p.sets {
		available += min(s.Available, p.size[i])
		total += p.size[i]
	}
	// Old pods that are not available are removed first, oldest version first: they serve no
	// traffic. But enough pods that are available or may recover have to remain, since the new ones
	// that are not available may never be.
	budget := total - p.minAvailable() - (p.size[0] - min(p.New.Available, p.size[0]))
	budget = min(budget, total-p.size[0]-keep)
	useless := budget
	if p.Back {
		useless = total - p.size[0] - keep
	}
	for i := len(p.sets) - 1; i > 0 && useless > 0; i-- {
		n := min(p.size[i]-min(p.sets[i].Available, p.size[i]), useless)
		p.size[i] -= n
		budget, useless = budget-n, useless-n
	}
	spare := available - p.minAvailable()
	for i := len(p.sets) - 1; i > 0 && spare > 0 && budget > 0; i-- {
		n := min(min(p.sets[i].Available, p.size[i]), spare, budget)
		p.size[i] -= n
		spare -= n
		budget -= n
	}
}

// restoreOld scales the newest old version up so that the old versions have keep pods together: a
// canary leaves them most of the work.
func (p *stepBuilder) restoreOld(keep int) {
	old, newest := 0, 0
	for i := 1; i < len(p.size); i++ {
		old += p.size[i]
		if newest == 0 && p.size[i] > 0 {
			newest = i
		}
	}
	if newest == 0 || old >= keep || p.Tight {
		return
	}
	grow := min(keep-old, p.Want+p.Surge-p.existingPods())
	p.size[newest] += max(grow, 0)
}

// scaleAll follows a new Want in the middle of an update. Every version grows or shrinks by its
// share, so that an unproven version does not take all of the growth, and scaling down does not
// decide the update.
func (p *stepBuilder) scaleAll() {
	total, available := 0, 0
	for i, s := range p.sets {
		total += p.size[i]
		available += min(s.Available, p.size[i])
	}
	limit := p.Want
	if p.Want > 0 {
		limit += p.Surge
	}
	scaleTo(p.size, total, limit)
	// The shares ignore availability: move size from sets with unavailable pods to those with
	// available ones until enough available pods remain.
	floor := min(p.minAvailable(), available)
	for {
		kept, give, take := 0, -1, -1
		for i, s := range p.sets {
			kept += min(s.Available, p.size[i])
			if p.size[i] < min(s.Available, s.Size) && take < 0 {
				take = i
			}
			if p.size[i] > s.Available {
				give = i
			}
		}
		if kept >= floor || take < 0 {
			break
		}
		if give >= 0 {
			p.size[give]--
		}
		p.size[take]++
	}
	// Pods of sets that have not removed theirs yet leave less room to grow.
	excess := p.existingPods() - limit
	for i := len(p.sets) - 1; i >= 0 && excess > 0; i-- {
		if grown := p.size[i] - max(p.sets[i].Size, p.sets[i].Pods); grown > 0 {
			n := min(grown, excess)
			p.size[i] -= n
			excess -= n
		}
	}
}

// existingPods returns the number of pods that exist or will exist soon.
func (p *stepBuilder) existingPods() int {
	n := 0
	for i, s := range p.sets {
		n += max(p.size[i], s.Pods)
	}
	return n
}

// scaleTo scales sizes that sum to total so that they sum to limit. What rounding leaves over goes
// to the largest remainders, newer versions first among equals.
func scaleTo(size []int, total, limit int) {
	if total == 0 {
		return
	}
	rest := limit
	order := make([]int, len(size))
	remainder := make([]int, len(size))
	for i, n := range size {
		order[i], remainder[i] = i, n*limit%total
		size[i] = n * limit / total
		rest -= size[i]
	}
	slices.SortStableFunc(order, func(a, b int) int { return remainder[b] - remainder[a] })
	for _, i := range order[:rest] {
		size[i]++
	}
}
