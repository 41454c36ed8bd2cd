package restic

import (
	"crypto/pbkdf2"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// The contents of a snapshot in the repository of the cluster.
const (
	StateFile = "state.snap" // as berth snapshot save writes it
	KeysDir   = "keys"
	PKIDir    = "pki"
)

// Repository is one of the repositories of a store.
type Repository struct {
	Access object.BackupAccess
	Cache  string // directory for restic's cache; empty for none
}

// Cluster returns the access to the repository with the cluster's state. store is as BackupSpec.Store returns it.
func Cluster(store, passphrase string) object.BackupAccess {
	return access(store, "cluster", passphrase)
}

// Volumes returns the access to the repository with the volumes. It contains the passphrase, so nodes must
// only get the result of ForNodes.
func Volumes(store, passphrase string) object.BackupAccess {
	return access(store, "volumes", passphrase)
}

// Images returns the access to the repository with the built and imported images.
func Images(store, passphrase string) object.BackupAccess {
	return access(store, "images", passphrase)
}

// access trims the passphrase as restic trims a password file, so that the same file works for both programs.
func access(store, name, passphrase string) object.BackupAccess {
	return object.BackupAccess{
		Repository: strings.TrimRight(store, "/") + "/" + name,
		Password:   strings.TrimSpace(strings.TrimPrefix(passphrase, "\ufeff")),
	}
}

// ForNodes replaces the passphrase with the password of the nodes' key. The derivation is slow, because a
// node could otherwise test guesses of the passphrase quickly. Stores depend on its parameters.
func ForNodes(volumes object.BackupAccess) (object.BackupAccess, error) {
	key, err := pbkdf2.Key(sha256.New, volumes.Password, []byte("berth: the nodes' key of a backup"), 600_000, 32)
	volumes.Password = hex.EncodeToString(key)
	return volumes, err
}

// endpoint returns the URL of the S3 service; ok is false for a directory.
func (r Repository) endpoint() (url string, ok bool) {
	url, ok = strings.CutPrefix(r.Access.Repository, "s3:")
	scheme, rest, found := strings.Cut(url, "://")
	if !found {
		scheme, rest = "https", url
	}
	host, _, _ := strings.Cut(rest, "/")
	return scheme + "://" + host, ok
}
