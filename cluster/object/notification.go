package object

import (
	"regexp"
	"time"
)

// NotificationSpec says where the masters report problems.
type NotificationSpec struct {
	Secret     string   `json:"secret" hcl:"secret,required" effect:"in_place" doc:"Name of a secret in the same namespace. Messages are posted to the URL in its key \"url\". The URL in the optional key \"heartbeat_url\" is requested every minute while the masters have a leader."`
	Format     string   `json:"format" hcl:"format,required" enum:"slack,discord,teams,text,json" effect:"in_place" doc:"Format of the messages. slack also suits Mattermost, teams is for the workflows of Microsoft Teams, and text suits ntfy."`
	Namespaces []string `json:"namespaces,omitempty" hcl:"namespaces" effect:"in_place" doc:"Reports only the problems of these namespaces, in whose names * matches any text. If unset, all problems are reported, including those of masters and nodes."`
	Except     []string `json:"except,omitempty" hcl:"except" effect:"in_place" doc:"Leaves out the problems that concern only these namespaces, such as \"shop-pr-*\"."`
}

// The keys of the secret that NotificationSpec.Secret names.
const (
	NotificationURL          = "url"
	NotificationHeartbeatURL = "heartbeat_url"
)

// NotificationStatus records what the receiver knows, so that another leader can continue.
type NotificationStatus struct {
	Open []ReportedProblem `json:"open,omitempty"`
	Sent time.Time         `json:"sent,omitzero"` // when the receiver last accepted a message

	Failure          string `json:"failure,omitempty"` // why the last message was not delivered
	HeartbeatFailure string `json:"heartbeat_failure,omitempty"`
}

// ReportedProblem is a problem that a notification has reported, and has not yet reported as resolved.
type ReportedProblem struct {
	Key      string `json:"key"`
	Title    string `json:"title"`
	Severity string `json:"severity"`
	Past     bool   `json:"past,omitempty"` // it expires without a message, as a reverted release does
}

// Notification posts the problems of the cluster to a webhook.
type Notification struct {
	Meta   `json:"meta"`
	Spec   NotificationSpec   `json:"spec"`
	Status NotificationStatus `json:"status,omitzero"`
}

func (o *Notification) SpecPtr() any   { return &o.Spec }
func (o *Notification) StatusPtr() any { return &o.Status }
func (o *Notification) Clone() Object  { c := *o; return &c }

// SecretRef returns the secret with the URLs.
func (o *Notification) SecretRef() Ref {
	return Ref{Kind: KindSecret, Namespace: o.Namespace, Name: o.Spec.Secret}
}

var namespaceGlob = regexp.MustCompile(`^[a-z0-9*-]+$`)

func (s *NotificationSpec) check(c *checker, at *step) {
	if !IsName(s.Secret) {
		c.fail(at.to("secret"), "Invalid secret name", "secret must be the name of a secret, such as secret.chat.name. Put the URL into that secret's key %q.", NotificationURL)
	}
	if s.Namespaces != nil && len(s.Namespaces) == 0 {
		c.fail(at.to("namespaces"), "Empty list", "The notification would report nothing. To report all problems, leave namespaces out.")
	}
	c.namespacePatterns(s.Namespaces, at.to("namespaces"))
	c.namespacePatterns(s.Except, at.to("except"))
}

func (c *checker) namespacePatterns(names []string, at *step) {
	for _, name := range names {
		if !namespaceGlob.MatchString(name) {
			c.fail(at, "Invalid namespace", "%q is not the name of a namespace. Use lower-case letters, digits and hyphens, and * for any text.", name)
		}
	}
}
