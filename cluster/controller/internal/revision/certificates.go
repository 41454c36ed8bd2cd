package revision

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

const (
	// certificateCheck is how often a revision looks at the status of a certificate, which does not wake it.
	certificateCheck = 200 * time.Millisecond
	// certificateDeadline is longer than a node's attempt to order a certificate.
	certificateDeadline = 3 * time.Minute
)

// certificateHealth returns the health of the hosts whose certificate a change may replace. Forecasts skip it as they
// skip images, because only the leader reads certificates.
func (a *reconciler) certificateHealth(c *object.RevisionChange) (worst gate) {
	if a.State.AssumesImages() || a.rev.Spec.Cause == object.CauseRevert {
		return worst
	}
	for _, host := range a.hostsAffectedBy(c) {
		if g := a.hostHealth(host); g.kind > worst.kind {
			worst = g
		}
	}
	return worst
}

func (a *reconciler) hostsAffectedBy(c *object.RevisionChange) (hosts []string) {
	if c.Ref.Kind == object.KindSecret {
		for in := range state.All[*object.Ingress](a.State, object.KindIngress, state.InNamespace(c.Ref.Namespace)) {
			if in.Spec.TLS != nil && in.Spec.TLS.Secret == c.Ref.Name && !replacesTLS(a.change(in.Ref())) {
				hosts = append(hosts, in.Spec.Host)
			}
		}
	}
	if c.Ref.Kind == object.KindIngress && replacesTLS(c) {
		if in, ok := cmp.Or(c.After.Object, c.Before.Object).(*object.Ingress); ok && in.Spec.TLS != nil {
			hosts = append(hosts, in.Spec.Host)
		}
	}
	return hosts
}

// replacesTLS reports whether a change, which may be nil, creates or deletes an ingress, or edits its host or tls block.
func replacesTLS(c *object.RevisionChange) bool {
	if c == nil {
		return false
	}
	before, existed := c.Before.Object.(*object.Ingress)
	after, exists := c.After.Object.(*object.Ingress)
	return !existed || !exists || before.Spec.Host != after.Spec.Host || !reflect.DeepEqual(before.Spec.TLS, after.Spec.TLS)
}

// hostHealth waits until the status of a host's certificate is current, and fails if the host has worked and now cannot.
func (a *reconciler) hostHealth(host string) gate {
	if a.State.Count(object.KindHostRecord) == 0 { // no host has worked yet, or an older master prevents the records
		return gate{}
	}
	var secured []*object.Ingress
	sources := map[string]*object.Ingress{}
	for in := range state.All[*object.Ingress](a.State, object.KindIngress) {
		if in.Spec.Host == host && in.Spec.TLS != nil {
			secured = append(secured, in)
			sources[in.CertificateSource(a.State.Get)] = in
		}
	}
	for _, in := range secured {
		status := in.Status.Certificate
		source, current := sources[status.Source]
		switch {
		case !current:
			return a.waitForCertificate("the leader has not checked the certificate for " + host)
		case status.Former == "" && !status.Plain: // it has its certificate, or is a new site
		case source.Spec.TLS.ACME == nil:
			if a.hasPendingChange(source.Ref()) || slices.ContainsFunc(source.SecretRefs(), a.hasPendingChange) {
				continue
			}
			return failedCertificate(source, cmp.Or(status.Failure, source.Status.Message, "the certificate in secret "+source.Spec.TLS.Secret+" has expired or is not valid yet"))
		default:
			return a.olderNodesHealth(source)
		}
	}
	return gate{}
}

// hasPendingChange reports whether a later wave changes an object.
func (a *reconciler) hasPendingChange(r object.Ref) bool {
	c := a.change(r)
	return c != nil && c.Wave > a.status.Wave
}

// olderNodesHealth waits for an ordered certificate if some ingress node cannot serve the host without it.
func (a *reconciler) olderNodesHealth(in *object.Ingress) gate {
	for n := range state.All[*object.Node](a.State, object.KindNode) {
		if !n.ServesIngress() || n.Status.Condition != object.NodeReady || n.Format() >= object.KindHostRecord.Since() {
			continue
		}
		why := fmt.Sprintf("node %s runs an older release, which does not serve the host until it has the new certificate", n.Name)
		if failure := in.Status.Certificate.Failure; failure != "" {
			return failedCertificate(in, why+"; "+failure)
		}
		return a.waitForCertificate(why + ", and there is none")
	}
	return gate{}
}

func (a *reconciler) waitForCertificate(how string) gate {
	a.WakeIn(certificateCheck)
	return a.waitForDeadline(nil, a.waveStart(), certificateDeadline, how, reconcile.Failure{})
}

func failedCertificate(in *object.Ingress, why string) gate {
	message := fmt.Sprintf("%s has no usable certificate after this change: %s", in.Spec.Host, why)
	return gate{kind: gateFailed, object: in.Ref(), Failure: reconcile.Failure{Reason: "certificate", Message: message}}
}
