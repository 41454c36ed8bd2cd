package object

// Effects are what a plan does to objects that it does not change, in any stack. Those that the
// plan's author may not read are only counted.
type Effects struct {
	Restarts []Restart         `json:"restarts,omitempty"`
	Breaks   []BrokenReference `json:"breaks,omitempty"`
	// Supersedes are the unfinished revisions that the plan takes the place of.
	Supersedes []SupersededRevision `json:"supersedes,omitempty"`
	Unreadable UnreadableEffects    `json:"unreadable,omitzero"`
}

// Restart is a workload whose pods stop or start because of a change to another object.
type Restart struct {
	Workload Ref    `json:"workload"`
	Stack    string `json:"stack,omitempty"` // of the workload
	Cause    Ref    `json:"cause"`           // a config map or secret that it reads, or a node
	Pods     int    `json:"pods"`            // how many of its pods are affected
	// Exempt says why the workload cannot fail the apply; empty if it can.
	Exempt string `json:"exempt,omitempty"`
}

// BrokenReference is a reference that works before a plan and not after it.
type BrokenReference struct {
	From   Ref    `json:"from"`
	Stack  string `json:"stack,omitempty"` // of From
	To     Ref    `json:"to"`
	Detail string `json:"detail"` // what becomes of To: "is destroyed"
	// Revision is the unfinished revision of Stack that is responsible for From, or 0. It may fail by this.
	Revision int `json:"revision,omitempty"`
}

// SupersededRevision is a revision that is still being applied when a plan is made.
type SupersededRevision struct {
	Stack  string `json:"stack"`
	Number int    `json:"number"`
	Author string `json:"author,omitempty"`
	// Dropped are the objects whose changes it has not written yet, and the plan does not make either.
	Dropped []Ref `json:"dropped,omitempty"`
}

// UnreadableEffects counts the effects on objects that the author of a plan may not read.
type UnreadableEffects struct {
	Workloads int `json:"workloads,omitempty"` // that restart
	Pods      int `json:"pods,omitempty"`      // of those workloads
	Breaks    int `json:"breaks,omitempty"`
	Dropped   int `json:"dropped,omitempty"`
}

// IsZero reports whether the plan has no such effects.
func (e Effects) IsZero() bool {
	return len(e.Restarts)+len(e.Breaks)+len(e.Supersedes) == 0 && e.Unreadable == UnreadableEffects{}
}

// Drops reports whether the plan cancels changes of an unfinished revision.
func (e Effects) Drops() bool {
	for i := range e.Supersedes {
		if len(e.Supersedes[i].Dropped) > 0 {
			return true
		}
	}
	return e.Unreadable.Dropped > 0
}

// RollingDigest returns the digest that a config map or secret contributes to the version of the
// workloads that read it: they roll when it changes. It is empty for nil, for other kinds, and
// unless reload is "restart".
func RollingDigest(o Object) string {
	if ReloadOf(o) != ReloadRestart {
		return ""
	}
	return ContentDigest(o)
}

// AwaitedRestart is a workload that a revision has restarted without changing it, and waits for.
type AwaitedRestart struct {
	Workload Ref `json:"workload"`
	Cause    Ref `json:"cause"`
	// Failing means that the workload had failed before, so its failure does not fail the revision.
	Failing bool `json:"failing,omitempty"`
}

// Unwritten returns the changes of a revision whose turn has not come yet.
func (o *Revision) Unwritten() []*RevisionChange {
	opened := make(map[Ref]bool, len(o.Status.Opened))
	for _, r := range o.Status.Opened {
		opened[r] = true
	}
	var out []*RevisionChange
	for i := range o.Spec.Changes {
		if c := &o.Spec.Changes[i]; !opened[c.Ref] {
			out = append(out, c)
		}
	}
	return out
}
