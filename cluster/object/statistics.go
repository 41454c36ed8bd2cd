package object

import "time"

// StatisticsSince is the format from which the masters keep statistics.
const StatisticsSince = 5

// Sample has the requests and the resource usage of a workload or an ingress during one minute. The samples of
// several nodes add up.
type Sample struct {
	// Of is set in the reports of nodes. It is an ingress, the owner of pods, or a pod without an owner.
	Of   Ref       `json:"of,omitzero"`
	Time time.Time `json:"time"` // the start of the minute

	Requests  uint64   `json:"requests,omitempty"`
	Errors    uint64   `json:"errors,omitempty"`    // answered with 5xx
	Abandoned uint64   `json:"abandoned,omitempty"` // their clients gave up after waiting for a second or more
	Took      []uint64 `json:"took,omitempty"`      // as in SetTraffic

	CPU    CPU   `json:"cpu,omitempty"` // on average, for all pods together
	Memory Bytes `json:"memory,omitempty"`
}

// Add adds the values of another sample.
func (s *Sample) Add(x Sample) {
	durations := SetTraffic{Took: s.Took}
	durations.Add(SetTraffic{Took: x.Took})
	s.Took = durations.Took
	s.Requests += x.Requests
	s.Errors += x.Errors
	s.Abandoned += x.Abandoned
	s.CPU += x.CPU
	s.Memory += x.Memory
}

// Failed returns how many requests got an error or no answer.
func (s *Sample) Failed() uint64 { return s.Errors + s.Abandoned }

// Latency estimates the time within which a share of the requests was answered. It is zero without requests.
func (s *Sample) Latency(share float64) time.Duration {
	seconds, _ := SetTraffic{Took: s.Took}.quantile(share)
	return time.Duration(seconds * float64(time.Second))
}

// Statistics is a list of samples, ordered by time. Minutes without a measurement are left out.
type Statistics struct {
	// Until is when the list was made. A node repeats a list until it gets an answer, and the leader counts it once.
	Until   time.Time `json:"until"`
	Samples []Sample  `json:"samples"`

	// A node that sets CountsPaths also reports the requests since its previous list by path.
	CountsPaths bool         `json:"counts_paths,omitempty" older:"omit"`
	Paths       []PathSample `json:"paths,omitempty" older:"omit"`
}

// IngressErrors says that an ingress keeps answering with 5xx, or too late.
// The counts begin at Since, and are updated every minute while requests fail.
type IngressErrors struct {
	Since    time.Time `json:"since,omitzero"`
	Requests uint64    `json:"requests,omitempty"`
	Failed   uint64    `json:"failed,omitempty"`

	Detail *ErrorDetail `json:"detail,omitempty" older:"omit"`
}
