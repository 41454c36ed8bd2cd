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
	// handicap delays the node that has failed, so that another one makes the next attempt.
	handicap = 10 * time.Second
	// longestText limits challenges and failures, in bytes.
	longestText = 600
)

func holds(o object.ACMEOrder, node string) bool { return o.Active && o.Node == node }

// advance applies the request of a node that has the current certificate to the order for the next one.
func advance(v *state.Snapshot, o *object.ACMEOrder, node string, r object.ACMERequest, now time.Time) (out object.ACMEAnswer, err error) {
	switch {
	case r.Claim:
		if out.Wait = object.Duration(waitFor(v, o, node, r.Account.Email, now)); out.Wait == 0 {
			o.Node, o.Email, o.Active, o.Until, o.Challenge = node, r.Account.Email, true, now.Add(lease), ""
		}
	case !holds(*o, node):
	case r.Failure != "":
		o.Failure = brief.Cut(strings.Join(strings.Fields(r.Failure), " "), longestText)
		o.Active, o.Until, o.Challenge = false, now.Add(min(firstPause<<min(o.Failures, 10), lastPause)), ""
		o.Failures++
	case len(r.Challenge) > longestText:
		return out, object.Errorf(object.CodeInvalid, object.Ref{}, "the challenge is longer than %d bytes", longestText)
	case r.Challenge != "":
		o.Challenge = r.Challenge
	}
	out.Granted = holds(*o, node)
	return out, nil
}

// waitFor returns how long a node has to wait before it claims an order again, or 0 if it gets the order.
func waitFor(v *state.Snapshot, o *object.ACMEOrder, node, email string, now time.Time) time.Duration {
	switch {
	case o.Active:
		holder, ok := state.Find[*object.Node](v, object.Ref{Kind: object.KindNode, Name: o.Node})
		if ok && o.Node != node && holder.ServesIngress() && holder.Status.Condition != object.NodeLost && now.Before(o.Until) {
			return leaseCheck
		}
		return 0
	case o.Email != email: // the CA may have refused the former address
		return 0
	case o.Node == node:
		return max(0, o.Until.Add(handicap).Sub(now))
	}
	return max(0, o.Until.Sub(now))
}

// Challenges returns the open challenges of a host.
func Challenges(v *state.Snapshot, host string) (out object.ACMEChallenges) {
	for o := range state.All[*object.ACMECertificate](v, object.KindACMECertificate) {
		if o.Spec.Host == host && o.Spec.Order.Challenge != "" {
			out.Challenges = append(out.Challenges, o.Spec.Order.Challenge)
		}
	}
	return out
}
