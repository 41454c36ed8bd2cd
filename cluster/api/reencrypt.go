package api

import (
	"context"
	"fmt"

	"github.com/berthdev/berth/cluster/object"
)

// maxReencrypted is the number of ciphertexts in one request. Each costs two key exchanges.
const maxReencrypted = 1000

type reencryptRequest struct {
	Ciphertexts []string `json:"ciphertexts"`
}

type reencryptedValues struct {
	Values []reencryptedValue `json:"values"` // in the order of the request
}

type reencryptedValue struct {
	Ciphertext string `json:"ciphertext,omitempty"`
	Error      string `json:"error,omitempty"`
}

// postReencrypt encrypts values again for the current public key. It needs no grant, because the new
// ciphertexts allow exactly what the old ones do.
func (s *Server) postReencrypt(_ context.Context, req reencryptRequest) (*answer[reencryptedValues], error) {
	if n := len(req.Ciphertexts); n > maxReencrypted {
		return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the request has %d ciphertexts, and may have %d", n, maxReencrypted), Hint: "Send them in several requests."}
	}
	values := make([]reencryptedValue, len(req.Ciphertexts))
	for i, text := range req.Ciphertexts {
		var err error
		if values[i].Ciphertext, err = s.Keys.Reencrypt(text); err != nil {
			values[i].Error = "The value " + err.Error() + "."
		}
	}
	return &answer[reencryptedValues]{Body: reencryptedValues{values}}, nil
}
