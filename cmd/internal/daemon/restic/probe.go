package restic

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"os"
	"time"
)

// patience is how long a store may be unreachable or locked before an operation fails.
var patience = 20 * time.Second

// probeTimeout is how long a store may take to answer a request that is not restic's.
const probeTimeout = 10 * time.Second

// probe checks that the store responds. restic waits for a silent one for many minutes.
func (r Repository) probe(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if endpoint, s3 := r.endpoint(); s3 {
		return r.probeService(ctx, endpoint)
	}
	answered := make(chan struct{})
	go func() { // a call to a hanging network share cannot be interrupted
		defer close(answered)
		if dir, err := os.Open(r.Access.Repository); err == nil {
			dir.Close()
		}
	}()
	select {
	case <-answered:
		return nil
	case <-ctx.Done():
		return r.fail(Unreachable, "its file system does not respond")
	}
}

// transport connects to an S3 service as restic does.
func (r Repository) transport() *http.Transport {
	transport := &http.Transport{Proxy: http.ProxyFromEnvironment, DisableKeepAlives: true}
	if r.Access.CA != "" {
		transport.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool()}
		transport.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(r.Access.CA))
	}
	return transport
}

// probeService accepts any response, because the request has no credentials.
func (r Repository) probeService(ctx context.Context, endpoint string) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodHead, endpoint, nil)
	if err != nil {
		if parse, ok := errors.AsType[*url.Error](err); ok {
			err = parse.Err
		}
		return r.fail(Unreachable, err.Error())
	}
	response, err := r.transport().RoundTrip(request)
	switch {
	case err == nil:
		response.Body.Close()
		return nil
	case ctx.Err() != nil:
		return r.fail(Unreachable, "it does not respond")
	}
	failure := r.fail(Unreachable, err.Error())
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		failure.Hint = "Check the certificate of the service. If a private CA issued it, set that CA as ca in the s3 block."
	}
	return failure
}

// watch probes the store until ctx ends, and aborts if it stays unreachable.
func (r Repository) watch(ctx context.Context, abort context.CancelCauseFunc) {
	for failed, seen := 0, time.Now(); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(patience / 4):
		}
		if err := r.probe(ctx); err == nil {
			failed, seen = 0, time.Now()
		} else if failed++; failed > 1 && time.Since(seen) >= patience {
			abort(err)
		}
	}
}
