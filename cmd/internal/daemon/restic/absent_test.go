package restic_test

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// wantUnknown checks that the backups of a repository are neither listed nor reported as absent.
func wantUnknown(t *testing.T, r restic.Repository) error {
	t.Helper()
	listed, err := r.List(t.Context())
	if err == nil || restic.Is(err, restic.NoRepository) {
		t.Fatalf("listed %d backups with the error %v", len(listed), err)
	}
	t.Log(err)
	return err
}

func TestFailingServiceIsNotEmpty(t *testing.T) {
	t.Parallel()
	s3 := restictest.StartS3(t, "127.0.0.1:0")
	r := inBucket(t, s3)
	save(t, r, []byte("one"))
	const config, listing, snapshot = "/config", "snapshots%2F", "/snapshots/"
	var cases sync.WaitGroup // they mostly wait for restic's retries, so all run at once
	defer cases.Wait()
	for part, statuses := range map[string][]int{config: {200, 400, 401, 403, 404, 429, 503}, listing: {403, 404}, snapshot: {403, 404}} {
		for _, status := range statuses {
			failing := through(t, r, s3, func(w http.ResponseWriter, request *http.Request) bool {
				fails := strings.Contains(request.RequestURI, part)
				if fails {
					http.Error(w, "<html>the page of a proxy</html>", status)
				}
				return fails
			})
			cases.Go(func() {
				t.Run(fmt.Sprint(status, " for ", part), func(t *testing.T) { wantUnknown(t, failing) })
			})
		}
	}
}

func TestAbsentRepository(t *testing.T) {
	t.Parallel()
	restictest.Require(t)
	s3 := restictest.StartS3(t, "127.0.0.1:0")
	for _, store := range []string{s3.Store(), s3.Store() + "/a/prefix", s3.Store() + "-other", t.TempDir()} {
		_, err := restic.Repository{Access: s3.Authorize(restic.Volumes(store, passphrase))}.List(t.Context())
		wantReason(t, err, restic.NoRepository)
	}
}

func TestUnreadableDirectoryIsNotEmpty(t *testing.T) {
	t.Parallel()
	r := inDirectory(t, t.TempDir())
	config := filepath.Join(r.Access.Repository, "config")
	must(t, os.Remove(config))
	must(t, os.Symlink(config, config)) // not even root can read a loop
	wantUnknown(t, r)
}

func TestErrorsHaveNoCredentials(t *testing.T) {
	t.Parallel()
	s3 := restictest.StartS3(t, "127.0.0.1:0")
	echo := "Access Denied for " + s3.AccessKeyID + " with " + s3.SecretAccessKey + ", Signature=private1 at http://u:private2@127.0.0.1/k?sig=private3"
	err := wantUnknown(t, refusing(t, inBucket(t, s3), s3, "AccessDenied", echo, func(request *http.Request) bool {
		return strings.Contains(request.URL.Path, "/keys/")
	}))
	if !strings.Contains(err.Error(), "Access Denied for") {
		t.Errorf("the error lacks the service's message: %v", err)
	}
	for _, secret := range []string{s3.AccessKeyID, s3.SecretAccessKey, "private"} {
		if strings.Contains(err.Error(), secret) {
			t.Errorf("the error contains %q: %v", secret, err)
		}
	}
}
