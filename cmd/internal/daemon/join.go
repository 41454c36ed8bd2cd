package daemon

import (
	"context"
	"crypto/x509"
	"errors"
	"log/slog"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

// JoinPatience is how long to wait for masters, which may be starting, too.
const JoinPatience = time.Minute

// Renew renews an identity before it expires, until ctx ends.
func Renew(ctx context.Context, log *slog.Logger, identity *pki.Identity, files pki.Files, addresses []string, request func(context.Context, []byte) ([]byte, error)) error {
	err := identity.Renew(ctx, addresses, request, files.SaveIdentity, func(err error) {
		details := []any{"error", err}
		if e, ok := errors.AsType[*object.Error](err); ok && e.Hint != "" {
			details = append(details, "hint", e.Hint)
		}
		log.Warn("cannot renew the certificate", details...)
	})
	if ctx.Err() != nil {
		return nil
	}
	return err
}

// Join exchanges a token for a certificate with the name and addresses. An empty role means
// that of the token.
func Join(ctx context.Context, role object.Role, masters []string, token string, patience time.Duration, name string, addresses ...string) (object.Joined, []byte, error) {
	if token == "" {
		return object.Joined{}, nil, &object.Error{Code: object.CodeUnauthorized, Message: "no token to join with", Hint: "Create one with berth token create, and pass it with BERTH_JOIN_TOKEN or --join-token."}
	}
	key, csr, err := pki.NewRequest(name, addresses...)
	if err != nil {
		return object.Joined{}, nil, err
	}
	joined, err := RequestJoin(ctx, masters, patience, object.JoinRequest{Token: token, Role: role, Name: name, CSR: string(csr)})
	return joined, key, err
}

// RequestJoin sends a request to the masters that its token pins.
func RequestJoin(ctx context.Context, masters []string, patience time.Duration, r object.JoinRequest) (object.Joined, error) {
	cl, err := client.New(client.Config{Addrs: masters, Token: r.Token, Patience: patience})
	if err != nil {
		return object.Joined{}, err
	}
	defer cl.Close()
	return cl.Join(ctx, r)
}

// CertificateObject returns the object that registers a certificate with the masters.
func CertificateObject(leaf *x509.Certificate) *object.Certificate {
	return &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: pki.Serial(leaf)}, Spec: object.CertificateSpec{PEM: string(pki.EncodeCertificate(leaf))}}
}
