package entrance

import (
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// dnsChallenge is how an order creates its record. It is zero for the HTTP challenge.
type dnsChallenge struct {
	access  object.DNSAccess
	digest  string // changes with the settings and the token
	failure string // why there is no token
}

func (x Cluster) dnsChallengeOf(in *object.Ingress) (d dnsChallenge) {
	settings := in.DNSChallenge()
	if settings == nil {
		return d
	}
	d.access.Settings, d.digest = *settings, object.Digest(settings)
	ref := object.Ref{Kind: object.KindSecret, Namespace: in.Namespace, Name: settings.Secret}
	if secret, ok := state.Find[*object.Secret](x.State, ref); ok {
		token, _ := x.Keys.Reveal(ref, object.DNSToken, secret.Spec.Data[object.DNSToken]) // it is empty after an error
		d.access.Token = strings.TrimSpace(strings.TrimPrefix(token, "\ufeff"))            // it may come from a file
		d.digest = object.Digest([]string{d.digest, object.ContentDigest(secret)})
	}
	if d.access.Token == "" {
		d.failure = fmt.Sprintf("the DNS challenge needs the key %q in secret %s", object.DNSToken, ref.Name)
	}
	return d
}

// lease returns how long the order belongs to its node, which waits up to five minutes for name servers.
func (d dnsChallenge) lease() time.Duration {
	if d.digest == "" {
		return lease
	}
	return lease + 5*time.Minute
}
