package api

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"time"

	"github.com/berthdev/berth/cluster/api/internal/serve"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

type rotation struct {
	Primary string `json:"primary"` // id of the key that encrypts from now on
}

// postRotation gives the cluster a new encryption key, and keeps the old ones.
func (s *Server) postRotation(ctx context.Context, _ *noInput) (*answer[rotation], error) {
	if s.mayRotate() != nil {
		return s.addKey(ctx)
	}
	if err := s.rotate(ctx, rotatingKeyring{s}, object.RotationRequest{Target: s.Keys.Stage().Generation + 1, KeepOldKeys: true}); err != nil {
		return nil, err
	}
	return &answer[rotation]{Body: rotation{Primary: s.Keys.Primary()}}, nil
}

// addKey is the rotation that masters of older formats know. Every other master must have the key before
// it is used, or could not decrypt what follows.
func (s *Server) addKey(ctx context.Context) (*answer[rotation], error) {
	id, err := s.Keys.Prepare()
	if err != nil {
		return nil, err
	}
	if err := s.shareKeys(ctx); err != nil {
		return nil, err
	}
	if err := s.Keys.Promote(id); err != nil {
		return nil, err
	}
	if err := s.shareKeys(ctx); err != nil {
		// They can decrypt with it; the next rotation makes them use it.
		s.Log.Warn("a master does not know yet that the new encryption key is in use", "error", err)
	}
	s.Log.Info("a new encryption key is in use", "key", id, "by", identityOf(ctx).Name)
	return &answer[rotation]{Body: rotation{Primary: id}}, nil
}

type publicKey struct {
	Cluster string `json:"cluster"`
	Key     string `json:"public_key"`
}

// getPublicKey returns the key for berth secret encrypt.
func (s *Server) getPublicKey(context.Context, *noInput) (*answer[publicKey], error) {
	key := s.Keys.PublicKey()
	return &answer[publicKey]{Body: publicKey{Cluster: key.Cluster(), Key: key.String()}}, nil
}

// shareKeys sends this master's keyring to all others.
func (s *Server) shareKeys(ctx context.Context) error {
	b, err := s.Keys.Export()
	if err != nil {
		return err
	}
	for _, m := range s.Cluster.Masters() {
		if m.Name == s.Name {
			continue
		}
		if err := s.sendKeys(ctx, m, b); err != nil {
			return err
		}
	}
	return nil
}

// keysTime is how long a master may take to accept keys.
const keysTime = 10 * time.Second

// sendKeys sends an exported keyring to a master, and the CA if it has ever been rotated.
func (s *Server) sendKeys(ctx context.Context, m object.Master, ring []byte) error {
	if m.Name == s.Name {
		return nil
	}
	_, err := s.callMaster(ctx, m, http.MethodPut, "/v1/keyring", ring)
	if at := s.CA.Stage(); err == nil && (at.Generation > 0 || at.Phase != pki.Stable) {
		var ca []byte
		if ca, err = s.CA.KeyPEM(); err == nil {
			_, err = s.exchange(ctx, rotatingCA{s}, m, ca)
		}
	}
	if err != nil {
		e := object.Errorf(object.CodeUnavailable, object.Ref{}, "master %s did not accept the keys that encrypt secrets: %w", m.Name, err)
		e.Hint = "All masters must be running to rotate keys; remove those that will not come back."
		return e
	}
	return nil
}

// putKeyring adds the keys of the leader.
func (s *Server) putKeyring(w http.ResponseWriter, r *http.Request) error {
	b, err := io.ReadAll(r.Body)
	if err == nil {
		err = s.Keys.Merge(b)
	}
	if err != nil {
		return err
	}
	serve.WriteJSON(w, json.RawMessage(`{}`))
	return nil
}
