package object

import "time"

// The reasons of the event about an object for which the masters cannot write. An object has at most
// one such event, which the leader renews for as long as the problem lasts.
const (
	// ReasonRefused means that the writes of a controller, or the binding of a pod, are refused.
	ReasonRefused = "write_refused"
	// ReasonControllerFailed means that a controller returns an error instead of changes.
	ReasonControllerFailed = "controller_failed"
)

// RefusalLifetime is how long the event of a refusal describes the present without being renewed.
const RefusalLifetime = 30 * time.Second

// RefusalRef returns the reference of the event that records the refusals for an object.
func RefusalRef(about Ref) Ref {
	return Ref{Kind: KindEvent, Namespace: EventNamespace(about), Name: EventName(about, ReasonRefused, "")}
}

// IsRefusal reports whether the event records that the masters cannot write for an object.
func (o *Event) IsRefusal() bool {
	return (o.Spec.Reason == ReasonRefused || o.Spec.Reason == ReasonControllerFailed) && o.Ref() == RefusalRef(o.Spec.About)
}

// StillRefused reports whether the event records a refusal that has been renewed recently.
func (o *Event) StillRefused(now time.Time) bool {
	return o.IsRefusal() && now.Sub(o.Spec.Last) <= RefusalLifetime
}
