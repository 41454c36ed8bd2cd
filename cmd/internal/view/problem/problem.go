// Package problem lists what is wrong in a cluster, with the commands that help. The web UI, berth status and
// notifications all show this list. Package monitor defines the conditions, which the alert rules share.
package problem

import (
	"cmp"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Problem is something for the person on call. Its JSON is a card of the web UI; Report is the form for other programs.
type Problem struct {
	Key   string     `json:"-"` // stays the same while the problem lasts
	About object.Ref `json:"-"` // zero for masters

	Health string `json:"health"`
	Rank   int    `json:"rank"` // the lowest is the most urgent
	At     int64  `json:"at"`   // milliseconds; of equal ranks the newest comes first
	Since  string `json:"since,omitempty"`

	// These texts consist of Berth's own words, names and numbers, so notifications may send them.
	Title        string   `json:"title"`
	Harm         string   `json:"harm,omitempty"`         // what it does to others
	Consequences []string `json:"consequences,omitempty"` // the problems that it has caused, see Fold
	Ways         []Way    `json:"ways,omitempty"`         // commands that solve it, the best first
	Look         string   `json:"look,omitempty"`         // the command that shows more

	// These can quote programs and configurations.
	Why     string   `json:"why,omitempty"`
	Changed string   `json:"changed,omitempty"` // the last change, with its author
	Fields  []string `json:"fields,omitempty"`
	Log     []string `json:"log,omitempty"`

	Page   string `json:"page,omitempty"` // the workload or ingress whose page has the evidence
	Folded bool   `json:"folded,omitempty"`

	Reverted    bool          `json:"-"` // it is a failed change that needs no action
	Past        bool          `json:"-"` // it is something that has happened, so it expires instead of being resolved
	Deliberate  bool          `json:"-"` // a user has asked for this state
	TitleIsNews bool          `json:"-"` // another title means another cause, which a notification reports
	Delay       time.Duration `json:"-"` // how long it must last before a notification reports it

	namespaces []string
	cause      string // the key of the problem that explains it
	effect     string // replaces Harm where it is listed as a consequence

	// Many problems of one sort are merged into one, see Group.
	sort     string           // "deployments lack ready pods: crash_loop"
	subject  string           // "deployment.web"
	last     *object.Revision // the revision that may have caused it
	undoLast []Way
}

// Way is a command with its effect.
type Way struct {
	Does    string `json:"does"`
	Command string `json:"command"`
}

// The values of Problem.Health, which select a color and a symbol in the web UI.
const (
	Failing  = "failing"
	Pending  = "pending"
	Starting = "starting"
	Stopping = "stopping"
)

// The ranks of problems.
const (
	rankOutage  = iota // something is completely unavailable, or nothing can be changed
	rankFailing        // something works only partly
	rankWaits          // a person has to decide
	rankKnown          // it was done on purpose, or has ended
)

// The values of Problem.Delay.
const (
	Immediately = time.Duration(-1)
	// siteDelay only lets the cause of a site's errors join their message. The errors have already lasted.
	siteDelay = 20 * time.Second
	// usualDelay outlasts elections, restarts and the replacement of pods.
	usualDelay = time.Minute
	// rebootDelay is for a node that was drained before it went down.
	rebootDelay = 3 * time.Minute
	// heartbeatDelay tolerates the loss of two heartbeats.
	heartbeatDelay = 3 * time.Minute
	// slowStartDelay is for pods that show no error, while others serve.
	slowStartDelay = 5 * time.Minute
)

// aspect separates the name of an object from the sort of its problem, in the keys of problems of which an
// object can have several.
const aspect = " #"

// SubjectOf returns the object or master that the key of a problem names, such as "node/n1".
func SubjectOf(key string) string {
	subject, _, _ := strings.Cut(key, aspect)
	return subject
}

func byUrgency(a, b Problem) int {
	return cmp.Or(cmp.Compare(a.Rank, b.Rank), cmp.Compare(b.At, a.At), strings.Compare(a.Key, b.Key))
}

// InNamespaces returns the problems of the namespaces that match some pattern. Without patterns, it returns all problems.
func InNamespaces(list []Problem, patterns []string) []Problem {
	if len(patterns) == 0 {
		return list
	}
	isWanted := func(namespace string) bool { return matchesAny(namespace, patterns) }
	return slices.DeleteFunc(slices.Clone(list), func(t Problem) bool { return !slices.ContainsFunc(t.namespaces, isWanted) })
}

// ExceptNamespaces returns a copy of a list without the problems whose namespaces all match some pattern.
func ExceptNamespaces(list []Problem, patterns []string) []Problem {
	isExcepted := func(namespace string) bool { return matchesAny(namespace, patterns) }
	isOther := func(namespace string) bool { return namespace != "" && !isExcepted(namespace) }
	return slices.DeleteFunc(slices.Clone(list), func(t Problem) bool {
		return slices.ContainsFunc(t.namespaces, isExcepted) && !slices.ContainsFunc(t.namespaces, isOther)
	})
}

func matchesAny(namespace string, patterns []string) bool {
	return namespace != "" && slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, namespace)
		return matches
	})
}
