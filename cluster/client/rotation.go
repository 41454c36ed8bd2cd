package client

import (
	"context"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// CA returns the pin and the expiry of the cluster's CA.
func (c *Client) CA(ctx context.Context) (object.CAInfo, error) {
	var out object.CAInfo
	err := c.exchange(ctx, http.MethodGet, "/v1/ca", nil, nil, &out)
	return out, err
}

// Rotation describes the rotation of object.RotateCA or object.RotateKeyring that is in progress, or
// else the next one. It changes nothing.
func (c *Client) Rotation(ctx context.Context, what string) (object.Rotation, error) {
	var out object.Rotation
	err := c.exchange(ctx, http.MethodGet, "/v1/rotations/"+what, nil, nil, &out)
	if object.IsCode(err, object.CodeNotFound) {
		err = &object.Error{Code: object.CodeInvalid, Message: "the masters run an older release, which does not have this rotation",
			Hint: "Nothing was changed. Upgrade all masters first; see berth master list."}
	}
	return out, err
}

// Rotate begins or continues a rotation, and returns when it is finished or has to wait for the
// holders of old certificates. It may be repeated.
func (c *Client) Rotate(ctx context.Context, what string, req object.RotationRequest) (object.Rotation, error) {
	var out object.Rotation
	err := c.request(ctx, call{method: http.MethodPost, path: "/v1/rotations/" + what, repeatable: true}, req, &out)
	return out, err
}

// followEvery limits how long a request is delayed by a renewal for a new CA, and how soon a failed
// one is repeated.
const followEvery = 3 * time.Second

// followRotation renews a user's certificate from the client configuration if the masters have announced
// a new CA. If that fails, the old certificate stays in use, and the rotation waits for its holder.
func (c *Client) followRotation(ctx context.Context) {
	f := c.config.files
	if f == nil || c.config.Certificate == nil || !f.identity.Outdated() || !f.renewing.TryLock() {
		return
	}
	defer f.renewing.Unlock()
	f.current() // another process may have renewed it
	if !f.identity.Outdated() || time.Since(f.failed) < followEvery {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, followEvery)
	defer cancel()
	own := *c.config.Certificate
	own.leaf, own.ca = f.identity.Leaf(), f.identity.TrustedPEM()
	err := own.Renew(ctx, c.config)
	if f.current(); err != nil || f.identity.Outdated() {
		f.failed = time.Now()
	}
}
