package table

// State says how far a measurement has come. The zero value means that none was attempted.
type State string

// The states of a Value.
const (
	Measured   State = "measured"
	Unfinished State = "unfinished" // stopped at its limit; the number is what was reached until then
	MoreThan   State = "more_than"  // stopped at its limit; the number is a lower bound
	Failed     State = "failed"
	Skipped    State = "skipped" // this machine cannot measure it
)

// Value is one cell of the table.
type Value struct {
	State  State   `json:"state"`
	Number float64 `json:"number"`
	Reason string  `json:"reason,omitempty"` // why it has failed or was skipped
}

// Base is what the limit of a goal is a multiple of. The zero value means the unit of the line.
type Base string

// The bases of relative goals.
const (
	OfRelease Base = "release"
	OfPeer    Base = "peer"
)

// Goal is an upper limit for the value of this build, or a lower limit if Higher is set.
type Goal struct {
	Limit  float64 `json:"limit"`
	Higher bool    `json:"higher_is_better,omitempty"`
	Of     Base    `json:"of,omitempty"`
}

// Line is one figure for the release, this build and a peer.
type Line struct {
	Work     string `json:"work"`
	Unit     string `json:"unit,omitempty"`
	Release  Value  `json:"release,omitzero"`
	Build    Value  `json:"build,omitzero"`
	Peer     Value  `json:"peer,omitzero"`
	PeerName string `json:"peer_name,omitempty"`
	Goal     *Goal  `json:"goal,omitempty"`
}

// Verdict says whether a goal is met. It is empty for a line without a goal.
type Verdict string

// The verdicts.
const (
	Met     Verdict = "met"
	Missed  Verdict = "MISSED"
	Unknown Verdict = "unknown"
)

// Verdict compares this build with the goal. Work that has failed or is unfinished never meets its goal,
// and a relative goal needs a complete measurement of its base.
func (l Line) Verdict() Verdict {
	if l.Goal == nil {
		return ""
	}
	if l.Build.State == Failed || l.Build.State == Unfinished {
		return Missed
	}
	n, known := l.compared()
	switch {
	case !known:
		return Unknown
	case l.Goal.Higher && n >= l.Goal.Limit:
		return Met
	case !l.Goal.Higher && n > l.Goal.Limit:
		return Missed
	case l.Build.State == MoreThan: // the true value may be on either side of the limit
		return Unknown
	case l.Goal.Higher:
		return Missed
	}
	return Met
}

// tolerance is the fraction by which this build may be worse than the release.
const tolerance = 0.1

// Worse reports whether a rate has fallen, or a cost has risen, by more than the tolerance since the release.
// Counts and ratios are left to their goals: a ratio of two sizes also rises if the small one becomes faster.
func (l Line) Worse() bool {
	switch l.Unit {
	case "pods/s", "writes/s":
		l.Goal = &Goal{Limit: 1 - tolerance, Higher: true, Of: OfRelease}
	case "s", "ms", "MB", "% of a core":
		l.Goal = &Goal{Limit: 1 + tolerance, Of: OfRelease}
	default:
		return false
	}
	return l.Release.State == Measured && l.Verdict() == Missed
}

// compared returns the number that the goal limits.
func (l Line) compared() (n float64, known bool) {
	base := Value{State: Measured, Number: 1}
	switch l.Goal.Of {
	case OfRelease:
		base = l.Release
	case OfPeer:
		base = l.Peer
	}
	v := Ratio(l.Build, base)
	return v.Number, v.State == Measured || v.State == MoreThan
}

// Ratio divides v by base. The result has the state of v if base is a complete measurement.
func Ratio(v, base Value) Value {
	switch {
	case !v.hasNumber():
		return v
	case !base.hasNumber():
		return base
	case base.State != Measured || base.Number == 0:
		return Value{State: Skipped, Reason: "no basis"}
	}
	v.Number /= base.Number
	return v
}

func (v Value) hasNumber() bool {
	return v.State == Measured || v.State == Unfinished || v.State == MoreThan
}
