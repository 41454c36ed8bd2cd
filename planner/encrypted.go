package planner

import "github.com/berthdev/berth/cluster/object"

// withEncryptedDigest returns an encrypted value with a digest. The masters have set that of the plain text.
// A simulated cluster has no key, and compares the ciphertexts.
func (m *Planner) withEncryptedDigest(v object.Sensitive) object.Sensitive {
	if v.Digest != "" {
		return v
	}
	return v.WithDigest(m.Digest(v.Encrypted))
}
