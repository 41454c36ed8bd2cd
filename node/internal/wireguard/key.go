package wireguard

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"github.com/berthdev/berth/cluster/durable"
)

// keys are the private keys of a node. They never leave its disk.
type keys struct {
	Generation int         `json:"generation"`
	Newest     wgtypes.Key `json:"newest"`
	Previous   wgtypes.Key `json:"previous,omitzero"` // in use until the other nodes learn the newest one
}

// readKeys returns no keys if the file is missing or damaged. New ones replace them, as in a rotation.
func readKeys(file string) (keys, error) {
	b, err := os.ReadFile(file)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return keys{}, fmt.Errorf("cannot read the WireGuard key: %w", err)
	}
	var k keys
	if json.Unmarshal(b, &k) != nil {
		k = keys{}
	}
	return k, nil
}

// publicOf returns the public key for a private one, or "" for none.
func publicOf(private wgtypes.Key) string {
	if private == (wgtypes.Key{}) {
		return ""
	}
	return private.PublicKey().String()
}

// inUse returns the private key for the public key that the masters have. A node thus changes its key at the same
// moment as its peers, and not at all while the masters are unreachable.
func (k keys) inUse(published string) wgtypes.Key {
	if published != "" && published == publicOf(k.Previous) {
		return k.Previous
	}
	return k.Newest
}

// rotate creates a key if the generation has changed, and deletes the previous one once it is out of use.
func (k *keys) rotate(file string, generation int, published string) (err error) {
	next := *k
	if k.Newest == (wgtypes.Key{}) || k.Generation != generation {
		next = keys{Generation: generation, Previous: k.inUse(published)}
		if next.Newest, err = wgtypes.GeneratePrivateKey(); err != nil {
			return err
		}
	} else if k.inUse(published) == k.Newest {
		next.Previous = wgtypes.Key{}
	}
	if next == *k {
		return nil
	}
	b, err := json.Marshal(next)
	if err == nil {
		err = durable.Replace(file, b)
	}
	if err != nil {
		return fmt.Errorf("cannot store the WireGuard key: %w", err)
	}
	*k = next
	return nil
}
