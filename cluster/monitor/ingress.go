package monitor

import "github.com/berthdev/berth/cluster/object"

var (
	ingressLabels   = []string{"namespace", "name", "stack", "host"}
	ingressErrors   = metric("berth_ingress_failing", "1 if an ingress keeps answering requests with a 5xx status, or too late for its clients.", ingressLabels...)
	ingressExpiry   = metric("berth_ingress_certificate_expiry_timestamp_seconds", "Time at which the certificate of an ingress expires.", ingressLabels...)
	ingressExpiring = metric("berth_ingress_certificate_expiring", "1 if the certificate of an ingress expires soon or has expired.", ingressLabels...)
	ingressFailed   = metric("berth_ingress_certificate_failed", "1 if the last attempt to obtain or renew the certificate of an ingress has failed.", ingressLabels...)
)

func (s Scrape) ingresses(out sink) {
	for _, in := range visible[*object.Ingress](s, object.KindIngress) {
		c, labels := in.Status.Certificate, []string{in.Namespace, in.Name, in.Stack, in.Spec.Host}
		out.flag(ingressErrors, !in.Status.Errors.Since.IsZero(), labels...)
		if in.Spec.TLS == nil {
			continue
		}
		out.timestamp(ingressExpiry, c.Expires, labels...)
		out.flag(ingressExpiring, c.Expiring, labels...)
		out.flag(ingressFailed, c.Failure != "", labels...)
	}
}
