package object

import (
	"cmp"
	"time"
)

// PathsSince is the format from which nodes count the requests of each path.
const PathsSince = 6

// PathSample counts the responses for one path of an ingress. Redirects and 4xx responses are left out, because they show
// neither that it works nor that it fails.
type PathSample struct {
	Of Ref `json:"of,omitzero"` // the ingress, in the reports of nodes
	// Path is a method and a path in which * replaces identifiers, such as "POST /orders/*/pay". It is empty for the requests
	// that exceed a node's limit of paths.
	Path string `json:"path,omitempty"`

	Succeeded uint64 `json:"succeeded,omitempty"`
	Slow      uint64 `json:"slow,omitempty"`      // successful, but only after five seconds
	Abandoned uint64 `json:"abandoned,omitempty"` // their clients gave up
	Failed    uint64 `json:"failed,omitempty"`
	Broken    uint64 `json:"broken,omitempty"` // those of Failed that no pod has answered, or whose exact path has worked before

	Status int      `json:"status,omitempty"` // of the last failure
	Waited Duration `json:"waited,omitzero"`  // by all requests together, until their responses began
}

// Requests returns the number of all counted requests.
func (s *PathSample) Requests() uint64 { return s.Succeeded + s.Slow + s.Abandoned + s.Failed }

// Add adds the values of a later sample.
func (s *PathSample) Add(x PathSample) {
	s.Succeeded += x.Succeeded
	s.Slow += x.Slow
	s.Abandoned += x.Abandoned
	s.Failed += x.Failed
	s.Broken += x.Broken
	s.Waited += x.Waited
	s.Status = cmp.Or(x.Status, s.Status)
}

// PathStatistics has the recent requests for each path of an ingress.
type PathStatistics struct {
	Since time.Time    `json:"since"`
	Paths []PathSample `json:"paths"`
}

// ErrorDetail says how serious the errors of an ingress are, and which paths have them.
type ErrorDetail struct {
	Warning bool          `json:"warning,omitempty"` // it is only slow, or only requests fail that are not known to have worked
	Paths   []FailingPath `json:"paths,omitempty"`   // up to ten, the most serious first
}

// FailingPath is a path that has worked, and has only failed or been slow since a time.
type FailingPath struct {
	Path     string    `json:"path"` // as in PathSample
	Since    time.Time `json:"since"`
	Status   int       `json:"status,omitempty"` // 0 if it is slow
	Critical bool      `json:"critical,omitempty"`
}

// IsCritical reports whether requests fail that have worked before.
func (e IngressErrors) IsCritical() bool {
	return !e.Since.IsZero() && (e.Detail == nil || !e.Detail.Warning)
}

// Paths returns the failing paths, if any are known.
func (e IngressErrors) Paths() []FailingPath {
	if e.Detail == nil {
		return nil
	}
	return e.Detail.Paths
}
