package client

import (
	"context"
	"net/http"

	"github.com/berthdev/berth/cluster/object"
)

// encryptedSince is the format of masters that decrypt the values of berth secret encrypt.
const encryptedSince = 3

// PublicKey returns the text of the key with which values are encrypted for the cluster.
func (c *Client) PublicKey(ctx context.Context) (string, error) {
	var out struct {
		Key string `json:"public_key"`
	}
	k := call{method: http.MethodGet, path: "/v1/keyring/public"}
	k.needs = func() object.Need { return object.Need{Format: encryptedSince, What: "encrypted values"} }
	err := c.request(ctx, k, nil, &out)
	return out.Key, err
}

// Reencrypted is a ciphertext for the current public key, or the reason why there is none.
type Reencrypted struct {
	Ciphertext string `json:"ciphertext,omitempty"`
	Error      string `json:"error,omitempty"`
}

// Reencrypt returns, for each of up to 1,000 ciphertexts, one with the same value and scope for the current public key.
func (c *Client) Reencrypt(ctx context.Context, ciphertexts []string) ([]Reencrypted, error) {
	var out struct {
		Values []Reencrypted `json:"values"`
	}
	k := call{method: http.MethodPost, path: "/v1/keyring/reencrypt", repeatable: true}
	k.needs = func() object.Need { return object.Need{Format: 4, What: "berth secret reencrypt"} }
	if err := c.request(ctx, k, map[string][]string{"ciphertexts": ciphertexts}, &out); err != nil {
		return nil, err
	}
	if len(out.Values) != len(ciphertexts) {
		return nil, object.Errorf(object.CodeInternal, object.Ref{}, "the master returned %d values for %d ciphertexts", len(out.Values), len(ciphertexts))
	}
	return out.Values, nil
}

// hasComposedValues reports whether an object is a secret with an encrypted value that is not one whole ciphertext.
func hasComposedValues(o object.Object) bool {
	if s, ok := o.(*object.Secret); ok {
		for _, v := range s.SensitiveValues() {
			if _, err := object.ParseCiphertext(v.Encrypted); v.Encrypted != "" && err != nil {
				return true
			}
		}
	}
	return false
}
