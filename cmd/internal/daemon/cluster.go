package daemon

import (
	"context"
	"crypto/tls"
	"sync/atomic"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/pki"
)

// SameCluster reports whether a token is for the cluster that issued a machine's certificate. Their CAs differ if one
// of them has missed a rotation, so the masters have to show the token's CA, whose name a rotation keeps.
func SameCluster(ctx context.Context, masters []string, token pki.Token, id *pki.Identity) (bool, error) {
	if id.CAHash() == token.CAHash {
		return true, nil
	}
	own, err := pki.Leaf(id.TrustedPEM())
	if err != nil {
		return false, err
	}
	var issuer atomic.Pointer[string]
	config := pki.PinnedTLS(token)
	verify := config.VerifyConnection
	config.VerifyConnection = func(s tls.ConnectionState) error {
		err := verify(s)
		if err == nil {
			issuer.Store(&s.PeerCertificates[0].Issuer.CommonName)
		}
		return err
	}
	cl, err := client.New(client.Config{Addrs: masters, TLS: config})
	if err != nil {
		return false, err
	}
	defer cl.Close()
	if _, err := cl.LoginProviders(ctx); issuer.Load() == nil { // any request makes a handshake
		return false, err
	}
	return *issuer.Load() == own.Subject.CommonName, nil
}
