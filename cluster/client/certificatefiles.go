package client

import (
	"os"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/pki"
)

// certificateFiles are the files from which a certificate was read. Programs that run for long use
// new certificates in them: the node of a pod renews the pod's certificate every hour.
type certificateFiles struct {
	identity  *pki.Identity
	cert, key string // may be the same file

	mu       sync.Mutex
	read     os.FileInfo // of cert, before it was read
	replaced int         // number of certificates after the first

	renewing sync.Mutex // held by followRotation
	failed   time.Time  // when that last failed
}

// current returns how many certificates have replaced the first one. It reads the files again if
// they have changed. It ignores a certificate that does not match its key, or belongs to another
// cluster.
func (f *certificateFiles) current() int {
	if f == nil {
		return 0
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	now, err := os.Stat(f.cert)
	if err != nil || f.read != nil && os.SameFile(now, f.read) && now.ModTime().Equal(f.read.ModTime()) && now.Size() == f.read.Size() {
		return f.replaced
	}
	cert, err := os.ReadFile(f.cert)
	if err != nil {
		return f.replaced
	}
	key := cert
	if f.key != f.cert {
		if key, err = os.ReadFile(f.key); err != nil {
			return f.replaced
		}
	}
	if f.identity.Install(cert, key) == nil {
		f.read = now
		f.replaced++
	}
	return f.replaced
}
