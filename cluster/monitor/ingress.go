package monitor

import "github.com/berthdev/berth/cluster/object"

var (
	ingressLabels   = []string{"namespace", "name", "stack", "host"}
	ingressErrors   = metric("berth_ingress_failing", "1 if an ingress keeps failing requests that have worked before.", ingressLabels...)
	ingressDegraded = metric("berth_ingress_degraded", "1 if paths of an ingress have become slow, or only requests fail that are not known to have worked.", ingressLabels...)
	ingressExpiry   = metric("berth_ingress_certificate_expiry_timestamp_seconds", "Time at which the certificate of an ingress expires.", ingressLabels...)
	ingressExpiring = metric("berth_ingress_certificate_expiring", "1 if the certificate of an ingress expires soon or has expired.", ingressLabels...)
	ingressFailed   = metric("berth_ingress_certificate_failed", "1 if the last attempt to obtain or renew the certificate of an ingress has failed.", ingressLabels...)
)

func (s Scrape) ingresses(out sink) {
	for _, in := range visible[*object.Ingress](s, object.KindIngress) {
		c, labels := in.Status.Certificate, []string{in.Namespace, in.Name, in.Stack, in.Spec.Host}
		errors := in.Status.Errors
		out.flag(ingressErrors, errors.IsCritical(), labels...)
		out.flag(ingressDegraded, !errors.Since.IsZero() && !errors.IsCritical(), labels...)
		if in.Spec.TLS == nil {
			continue
		}
		out.timestamp(ingressExpiry, c.Expires, labels...)
		out.flag(ingressExpiring, c.Expiring, labels...)
		out.flag(ingressFailed, c.Failure != "", labels...)
	}
}
