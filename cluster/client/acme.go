package client

import (
	"context"
	"net/http"

	"github.com/berthdev/berth/cluster/object"
)

// ShareCertificate exchanges the certificate of a host and the state of its order, for a node that serves
// ingresses. It returns CodeNotFound unless all masters know format 4.
func (c *Client) ShareCertificate(ctx context.Context, r object.ACMERequest) (object.ACMEAnswer, error) {
	var out object.ACMEAnswer
	err := c.request(ctx, call{method: http.MethodPost, path: "/v1/acme", repeatable: true, spread: true}, r, &out)
	return out, err
}

// ACMEChallenges returns the open challenges of a host, for a node that serves ingresses.
func (c *Client) ACMEChallenges(ctx context.Context, host string) (object.ACMEChallenges, error) {
	var out object.ACMEChallenges
	err := c.exchange(ctx, http.MethodGet, "/v1/acme/challenges/"+host, nil, nil, &out)
	return out, err
}

// RenewIngressCertificate requests a new ACME certificate and key for an ingress, and returns the status of the present
// certificate. It does not wait for the order. It needs masters of format 5.
func (c *Client) RenewIngressCertificate(ctx context.Context, namespace, name string) (object.IngressCertificate, error) {
	var out object.IngressCertificate
	k := call{method: http.MethodPost, path: "/v1/namespaces/" + namespace + "/ingresses/" + name + "/renew"}
	k.needs = func() object.Need {
		return object.Need{Format: object.KindHostRecord.Since(), What: "berth cert renew"}
	}
	err := c.request(ctx, k, nil, &out)
	return out, err
}
