package entrance

import (
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// lease is how long an order belongs to its node. Nodes end an attempt after two minutes.
	lease = 3 * time.Minute
	// leaseCheck is how often other nodes ask whether they can take over.
	leaseCheck = 5 * time.Second
	// The pause after a failure doubles from firstPause to lastPause, because CAs limit failed validations.
	firstPause = time.Minute
	lastPause  = time.Hour
	// After manyFailures, the pause is longPause, because Let's Encrypt suspends a host that fails hourly for weeks.
	manyFailures = 48
	longPause    = 12 * time.Hour
	// longestRetryAfter limits the pause that a node can report.
	longestRetryAfter = 7 * 24 * time.Hour
	// handicap delays the node that has failed, so that another one makes the next attempt.
	handicap = 10 * time.Second
	// longestText limits challenges and failures, in bytes.
	longestText = 600
)

func holds(o object.ACMEOrder, node string) bool { return o.Active && o.Node == node }

// advance applies the request of a node that has the current certificate to the order for the next one.
func (x Cluster) advance(o *object.ACMEOrder, node string, r object.ACMERequest, dns dnsChallenge) (out object.ACMEAnswer, err error) {
	switch {
	case r.Claim && dns.failure != "":
		o.Active, o.Failure = false, dns.failure
		out.Wait = object.Duration(firstPause)
	case r.Claim:
		x.offerToLastNode(o, node)
		if out.Wait = object.Duration(x.waitFor(o, node, r, dns)); out.Wait == 0 {
			o.Node, o.Email, o.Path, o.DNS = node, r.Account.Email, r.Path, dns.digest
			o.Active, o.Until, o.Challenge = true, x.Now.Add(dns.lease()), ""
			out.DNS = dns.access
		}
	case !holds(*o, node):
	case r.Failure != "":
		x.fail(o, r)
	case len(r.Challenge) > longestText:
		return out, object.Errorf(object.CodeInvalid, object.Ref{}, "the challenge is longer than %d bytes", longestText)
	case r.Challenge != "":
		o.Challenge = r.Challenge
	}
	out.Granted = holds(*o, node)
	return out, nil
}

// offerToLastNode gives the node that has ordered the present certificate some time to renew it. A CA exempts a renewal
// from its rate limits only for the same account, and each node has its own.
func (x Cluster) offerToLastNode(o *object.ACMEOrder, claimant string) {
	untried := o.Until.IsZero() && o.Failures == 0
	last, exists := x.node(o.Node)
	canBeAsked := exists && x.recordsHosts() && renewsOnRequest(last)
	if untried && canBeAsked && o.Node != claimant {
		o.Requested, o.Until = true, x.Now.Add(handicap)
	}
}

// fail ends an attempt, and sets the pause before the next one.
func (x Cluster) fail(o *object.ACMEOrder, r object.ACMERequest) {
	pause := pauseAfter(o.Failures-o.BlindFailures, firstPause, 2)
	if o.Path == object.ChallengeUnresolved || o.Path == object.ChallengeUnanswered {
		// These pauses grow faster, so that the CA still accepts an order when the path starts to work.
		pause = pauseAfter(o.BlindFailures, 2*firstPause, 4)
		o.BlindFailures++
	}
	o.Failures++
	o.Active, o.Until, o.Challenge = false, x.Now.Add(pause), ""
	o.Failure = brief.Cut(strings.Join(strings.Fields(r.Failure), " "), longestText)
	if r.RetryAfter > 0 {
		o.RetryAt = x.Now.Add(min(r.RetryAfter.D(), longestRetryAfter))
		o.Failure += "; it accepts the next order at " + brief.Time(o.RetryAt)
	}
}

// pauseAfter returns a pause that grows by a factor with each earlier failure.
func pauseAfter(failures int, pause time.Duration, factor int) time.Duration {
	if failures >= manyFailures {
		return longPause
	}
	for range failures {
		pause = min(pause*time.Duration(factor), lastPause)
	}
	return pause
}

// waitFor returns how long a node has to wait before it claims an order again, or 0 if it gets the order.
func (x Cluster) waitFor(o *object.ACMEOrder, node string, r object.ACMERequest, dns dnsChallenge) time.Duration {
	switch {
	case o.Active:
		if holder, ok := x.node(o.Node); ok && o.Node != node && canOrder(holder) && x.Now.Before(o.Until) {
			return leaseCheck
		}
		return 0
	case x.Now.Before(o.RetryAt):
		return o.RetryAt.Sub(x.Now)
	case o.Failures == 0: // see offerToLastNode
		if o.Node == node {
			return 0
		}
	case o.Email != r.Account.Email, o.DNS != dns.digest: // the former address or token may have been the cause
		return 0
	case r.Path > max(o.Path, object.ChallengeUnresolved):
		return 0
	case o.Node == node:
		return max(0, o.Until.Add(handicap).Sub(x.Now))
	}
	return max(0, o.Until.Sub(x.Now))
}

func (x Cluster) node(name string) (*object.Node, bool) {
	return state.Find[*object.Node](x.State, object.Ref{Kind: object.KindNode, Name: name})
}

func canOrder(n *object.Node) bool { return n.ServesIngress() && n.Status.Condition != object.NodeLost }

// testChallenge returns a key authorization that only the ingress nodes of this cluster answer.
func (x Cluster) testChallenge(host string) string {
	return "berth-self-test." + object.Digest([]string{x.Keys.Cluster(), host})
}

// Challenges returns the open challenges of a host, and the one with which nodes test the path.
func (x Cluster) Challenges(host string) (out object.ACMEChallenges) {
	out.Challenges = []string{x.testChallenge(host)}
	for o := range state.All[*object.ACMECertificate](x.State, object.KindACMECertificate) {
		if o.Spec.Host == host && o.Spec.Order.Challenge != "" {
			out.Challenges = append(out.Challenges, o.Spec.Order.Challenge)
		}
	}
	return out
}
