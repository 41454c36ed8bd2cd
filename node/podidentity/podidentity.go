// Package podidentity creates the files with which a pod authenticates to the masters: a key with
// its certificate, the cluster's CA certificate, and a client configuration with the masters'
// addresses. It does not know where the files are stored or when they are renewed.
package podidentity

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

// Names of the files.
const (
	configFile = "config"
	caFile     = "ca.crt"
	certFile   = "tls.crt"
	keyFile    = "tls.key"
)

// clusterName is the name of the cluster in the configuration.
const clusterName = "berth"

// Masters issues certificates; client.Client implements it.
type Masters interface {
	PodCertificate(ctx context.Context, pod object.Ref, created uint64, csrPEM []byte) (object.Joined, error)
}

// Issuer gets the files from the masters.
type Issuer struct{ Masters Masters }

// Issue returns the files of a pod with a new certificate, and how long that is valid. have are the
// pod's current files, or nil. Their key is kept, so that a program that reads the files one after
// the other during a renewal does not get a certificate for another key.
func (i Issuer) Issue(ctx context.Context, pod object.Ref, created uint64, have map[string]string) (files map[string]string, lasts time.Duration, err error) {
	key := []byte(have[keyFile])
	csr, err := pki.RequestFor(key, pod.Name)
	if err != nil { // there is none yet, or it was damaged
		if key, csr, err = pki.NewRequest(pod.Name); err != nil {
			return nil, 0, err
		}
	}
	joined, err := i.Masters.PodCertificate(ctx, pod, created, csr)
	if err != nil {
		return nil, 0, err
	}
	leaf, err := pki.Leaf([]byte(joined.Certificate))
	if err != nil {
		return nil, 0, object.Errorf(object.CodeUnavailable, object.Ref{}, "the masters' answer has no valid certificate: %w", err)
	}
	var masters []string
	for _, m := range joined.Masters {
		if m.API != "" && m.Voter {
			masters = append(masters, m.API)
		}
	}
	files, err = i.Locate(map[string]string{caFile: joined.CA, certFile: joined.Certificate, keyFile: string(key)}, masters)
	return files, leaf.NotAfter.Sub(pki.IssuedAt(leaf)), err
}

// Locate returns the files with other addresses of the masters.
func (Issuer) Locate(files map[string]string, masters []string) (map[string]string, error) {
	config, err := json.MarshalIndent(client.File{Current: clusterName, Clusters: map[string]client.Context{
		clusterName: {Addresses: slices.Sorted(slices.Values(masters)), CA: caFile, Cert: certFile, Key: keyFile},
	}}, "", "  ")
	if err != nil {
		return nil, err
	}
	out := maps.Clone(files)
	out[configFile] = string(config) + "\n"
	return out, nil
}

// TrustVersion returns the version of the trusted CAs in the files; see pki.TrustVersion.
func (Issuer) TrustVersion(files map[string]string) int {
	return pki.TrustVersion([]byte(files[caFile]))
}
