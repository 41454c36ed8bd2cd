package agent

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// A pod with an identity finds its certificate in an in-memory directory, which Volumes manages
// like a secret. The agent renews the certificate while the pod runs.

// identityVolume is the name of that directory among the pod's volumes. It cannot clash, since
// volume names in configurations have no spaces.
const identityVolume = "pod identity"

// credentials are the files of a pod's identity.
type credentials struct {
	files map[string]string // nil if there are none yet
	since time.Time         // when they were issued
	lasts time.Duration     // validity of the certificate at that time
}

// left returns the time until the certificate should be renewed, which is when a third of its
// validity is left. It uses the monotonic or the wall clock, whichever shows more time passed, so
// that neither changes of the clock nor suspended machines delay a renewal.
func (c *credentials) left() time.Duration {
	span := c.lasts * 2 / 3
	return span - max(time.Since(c.since), time.Now().Round(0).Sub(c.since.Round(0)))
}

func (w *worker) hasIdentity() bool { return w.pod.Spec.Pod.Identity }

// identify returns the files of the pod's identity; if there are none yet, it gets them from the
// masters.
func (w *worker) identify(ctx context.Context) (map[string]string, error) {
	if w.a.cfg.Identities == nil {
		return nil, object.Errorf(object.CodeInvalid, object.Ref{}, "this node does not support pods with an identity")
	}
	if w.identity.files != nil && w.identity.left() > 0 { // issued in an earlier attempt of the setup
		return w.identity.files, nil
	}
	if err := w.issue(ctx); err != nil {
		return nil, fmt.Errorf("cannot get its certificate from the masters: %w", asAway(err))
	}
	return w.identity.files, nil
}

func (w *worker) issue(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, masterTimeout)
	defer cancel()
	files, lasts, err := w.a.cfg.Identities.Issue(ctx, w.pod.Ref(), w.pod.Created, w.identity.files)
	if err != nil {
		return err
	}
	w.identity = credentials{files: files, since: time.Now(), lasts: lasts}
	return nil
}

const (
	// identityPeriod is how often the agent checks whether a certificate is due for renewal.
	identityPeriod = time.Minute
	identityFirst  = time.Second // first delay after a failure; it doubles from there
)

// keepIdentity renews the pod's certificate and follows the masters' addresses and CAs until ctx ends.
func (w *worker) keepIdentity(ctx context.Context) {
	if w.identity.files == nil { // the pod was started by an earlier agent: renew, whatever the age of the certificate
		w.identity.files = readFiles(w.paths[identityVolume])
	}
	trust := &w.a.reports.trust
	defer trust.forget(w)
	retry := doubling(identityFirst, identityPeriod)
	wait := w.untilRenewal()
	behind, rotated := trust.check(w)
	if behind {
		wait = 0
	}
	for {
		masters, moved := w.a.located.get()
		if err := w.locate(masters); err != nil {
			w.log.Warn("cannot update the masters' addresses in the pod", "error", err)
		}
		t := time.NewTimer(min(wait, identityPeriod))
		select {
		case <-ctx.Done():
			t.Stop()
			return
		case <-moved:
			t.Stop()
			continue
		case <-rotated:
			t.Stop()
		case <-t.C:
		}
		behind, rotated = trust.check(w)
		if wait = w.untilRenewal(); wait > 0 && !behind {
			continue
		}
		before := w.identity
		err := w.issue(ctx)
		if err == nil {
			err = w.replaceIdentity()
		}
		if err != nil {
			w.identity = before // what the pod has
		}
		behind, rotated = trust.check(w)
		switch {
		case ctx.Err() != nil:
			return
		case err != nil:
			wait = retry.NextBackOff()
			w.log.Warn("cannot renew the pod's certificate yet; retrying", "error", err)
		case behind: // the master that answered has not taken the step yet
			wait = retry.NextBackOff()
		default:
			retry.Reset()
			wait = w.untilRenewal()
		}
	}
}

// untilRenewal returns the time until the next renewal, with jitter for pods that started together.
func (w *worker) untilRenewal() time.Duration {
	left := w.identity.left()
	if left <= 0 {
		return 0
	}
	return left - rand.N(w.identity.lasts/20+1)
}

// locate updates the masters' addresses in the pod's configuration if they have changed.
func (w *worker) locate(masters []string) error {
	if len(masters) == 0 || w.identity.files == nil {
		return nil
	}
	files, err := w.a.cfg.Identities.Locate(w.identity.files, masters)
	if err != nil || maps.Equal(files, w.identity.files) {
		return err
	}
	w.identity.files = files
	return w.replaceIdentity()
}

func (w *worker) replaceIdentity() error {
	return w.a.cfg.Volumes.Replace(w.id, []object.Volume{identitySource}, map[string]map[string]string{identityVolume: w.identity.files}, nil)
}

var identitySource = object.Volume{Name: identityVolume, Secret: identityVolume}

// identityMount returns the mount of the identity's files.
func (w *worker) identityMount() container.Mount {
	return container.Mount{Source: w.paths[identityVolume], Target: object.IdentityDir, ReadOnly: true}
}

// readFiles returns the files of a directory, or nil if they cannot be read.
func readFiles(dir string) map[string]string {
	list, err := os.ReadDir(dir)
	if err != nil {
		return nil
	}
	out := map[string]string{}
	for _, e := range list {
		if strings.HasPrefix(e.Name(), ".") {
			continue // a temporary file of an agent that crashed
		}
		b, err := os.ReadFile(filepath.Join(dir, e.Name()))
		if err != nil {
			return nil
		}
		out[e.Name()] = string(b)
	}
	return out
}
