package restic_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"log"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

func noise(size int) []byte {
	b := make([]byte, size)
	rand.Read(b)
	return b
}

func save(t *testing.T, r restic.Repository, content []byte) object.BackupCopy {
	t.Helper()
	saved, err := r.Save(t.Context(), data(t, content), restic.SaveOptions{Volume: db})
	must(t, err)
	return saved
}

func trySave(t *testing.T, r restic.Repository, content []byte) error {
	_, err := r.Save(t.Context(), data(t, content), restic.SaveOptions{Volume: db})
	return err
}

// wantOnly checks that the repository has one backup, and that it can be restored with this content.
func wantOnly(t *testing.T, r restic.Repository, content string) {
	t.Helper()
	listed, err := r.List(t.Context())
	if must(t, err); len(listed) != 1 {
		t.Fatalf("the repository has %d backups, want 1", len(listed))
	}
	to := filepath.Join(t.TempDir(), "restored")
	must(t, r.Fetch(t.Context(), listed[0].ID, db, to, nil))
	if got, err := os.ReadFile(filepath.Join(to, "rows")); string(got) != content {
		t.Errorf("restored %q, %v; want %q", got, err, content)
	}
}

// through returns the repository as it is reached through a proxy. Requests for which intercept returns false go
// on to the server.
func through(t *testing.T, r restic.Repository, s3 *restictest.S3, intercept func(http.ResponseWriter, *http.Request) bool) restic.Repository {
	target, err := url.Parse(s3.Endpoint)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorLog = log.New(io.Discard, "", 0)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		if !intercept(w, request) {
			forward.ServeHTTP(w, request)
		}
	}))
	t.Cleanup(proxy.Close)
	r.Access.Repository = strings.Replace(r.Access.Repository, s3.Endpoint, proxy.URL, 1)
	return r
}

// refusing returns the repository behind a service that answers some requests with an error of S3.
func refusing(t *testing.T, r restic.Repository, s3 *restictest.S3, code, message string, matches func(*http.Request) bool) restic.Repository {
	return through(t, r, s3, func(w http.ResponseWriter, request *http.Request) bool {
		if !matches(request) {
			return false
		}
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>%s</Message></Error>", code, message)
		return true
	})
}

func TestCheckMakesNoRequestForEachDirectory(t *testing.T) {
	t.Parallel()
	s3 := restictest.StartS3(t, "127.0.0.1:0")
	r, dir := inBucket(t, s3), t.TempDir()
	const directories = 100
	for i := range directories {
		must(t, os.MkdirAll(filepath.Join(dir, strconv.Itoa(i), strconv.Itoa(i)), 0o700))
	}
	_, err := r.Save(t.Context(), dir, restic.SaveOptions{Volume: db})
	must(t, err)
	var reads atomic.Int64
	r = through(t, r, s3, func(_ http.ResponseWriter, request *http.Request) bool {
		if strings.Contains(request.URL.Path, "/data/") {
			reads.Add(1)
		}
		return false
	})
	r.Cache = filepath.Join(t.TempDir(), "cache")
	must(t, errors.Join(r.Check(t.Context(), true), r.Check(t.Context(), false)))
	if n := reads.Load(); n > directories/5 {
		t.Errorf("the checks have made %d requests for data", n)
	}
}

func TestStoreThatDoesNotOpenIsLeftAlone(t *testing.T) {
	t.Parallel()
	for reason, spoil := range map[string]func(*testing.T, *restic.Repository){
		restic.WrongPassphrase: func(_ *testing.T, r *restic.Repository) { r.Access.Password = "another passphrase" },
		restic.NewerFormat:     func(t *testing.T, r *restic.Repository) { restictest.SetVersion(t, r.Access.Repository, 9) },
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			r := inDirectory(t, t.TempDir())
			spoil(t, &r)
			before := restictest.Files(t, r.Access.Repository)
			wantReason(t, trySave(t, r, nil), reason)
			wantReason(t, r.Prune(t.Context()), reason)
			wantReason(t, r.Fetch(t.Context(), "01234567", db, filepath.Join(t.TempDir(), "to"), nil), reason)
			if !maps.Equal(before, restictest.Files(t, r.Access.Repository)) {
				t.Error("the repository has changed")
			}
		})
	}
}

func TestMissingProgram(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	_, err := restic.Repository{Access: restic.Volumes(t.TempDir(), passphrase)}.List(t.Context())
	wantReason(t, err, restic.NotInstalled)
}

func TestMissingDirectoryIsNotCreated(t *testing.T) {
	t.Parallel()
	restictest.Require(t)
	store := filepath.Join(t.TempDir(), "not-mounted")
	r := restic.Repository{Access: restic.Volumes(store, passphrase)}
	wantReason(t, r.Init(t.Context()), restic.NoRepository)
	wantReason(t, trySave(t, r, nil), restic.NoRepository)
	if _, err := os.Stat(store); err == nil {
		t.Error("the directory was created")
	}
}

func TestFailuresOfAService(t *testing.T) {
	s3 := restictest.StartS3(t, "127.0.0.1:0")
	r := inBucket(t, s3)
	save(t, r, []byte("one"))

	t.Run("wrong credentials", func(t *testing.T) {
		wrong := r
		wrong.Access.SecretAccessKey = "another-secret-key"
		_, err := wrong.List(t.Context())
		wantReason(t, err, restic.Denied)
	})
	t.Run("full", func(t *testing.T) {
		full := through(t, r, s3, func(w http.ResponseWriter, request *http.Request) bool {
			if request.Method != http.MethodPut {
				return false
			}
			_, _ = io.Copy(io.Discard, request.Body)
			w.WriteHeader(http.StatusBadRequest)
			fmt.Fprint(w, "<Error><Code>XMinioAdminBucketQuotaExceeded</Code><Message>Bucket quota exceeded</Message></Error>")
			return true
		})
		wantReason(t, trySave(t, full, []byte("two")), restic.Full)
		wantOnly(t, full, "one") // although no lock can be written
	})
	t.Run("wrong clock", func(t *testing.T) {
		_, err := refusing(t, r, s3, "RequestTimeTooSkewed", "The difference between the request time and the current time is too large.", func(*http.Request) bool { return true }).List(t.Context())
		wantReason(t, err, restic.WrongClock)
	})
	t.Run("deletions denied", func(t *testing.T) {
		all, err := r.Snapshots(t.Context())
		must(t, err)
		appendOnly := refusing(t, r, s3, "AccessDenied", "Access Denied.", func(request *http.Request) bool {
			return request.Method == http.MethodDelete && !strings.Contains(request.URL.Path, "/locks/")
		})
		wantReason(t, appendOnly.Forget(t.Context(), all), restic.Denied)
	})
	t.Run("read-only", func(t *testing.T) {
		reader := through(t, r, s3, func(_ http.ResponseWriter, request *http.Request) bool {
			if request.Method != http.MethodGet && request.Method != http.MethodHead {
				t.Errorf("a reader has sent %s %s", request.Method, request.URL)
			}
			return false
		})
		reader.Access.ReadOnly = true
		wantOnly(t, reader, "one")
		if _, err := reader.Save(t.Context(), data(t, nil), restic.SaveOptions{Volume: db, Early: true}); err == nil {
			t.Error("a reader has made a backup")
		}
	})
	t.Run("hanging", func(t *testing.T) {
		asked := make(chan struct{}, 100)
		hanging := through(t, r, s3, func(_ http.ResponseWriter, request *http.Request) bool {
			if request.URL.Path != "/" { // it answers the probe
				asked <- struct{}{}
				<-request.Context().Done()
			}
			return true
		})
		ctx, cancel := context.WithCancelCause(t.Context())
		withdrawn := errors.New("withdrawn")
		go func() { <-asked; cancel(withdrawn) }()
		if _, err := hanging.List(ctx); !errors.Is(err, withdrawn) {
			t.Errorf("a cancelled operation returned %v", err)
		}
		if _, err := os.Stat("/proc/self/io"); err == nil {
			restic.SetLongestStall(t, 100*time.Millisecond)
			_, err := hanging.List(t.Context())
			wantReason(t, err, restic.Unreachable)
		}
	})
	t.Run("gone", func(t *testing.T) {
		leaving := through(t, r, s3, func(_ http.ResponseWriter, request *http.Request) bool {
			if request.Method == http.MethodPut && strings.Contains(request.URL.Path, "/data/") {
				request.Context().Value(http.ServerContextKey).(*http.Server).Close() // in the middle of the backup
			}
			return false
		})
		wantReason(t, trySave(t, leaving, []byte("two")), restic.Unreachable)
		s3.Stop()
		wantReason(t, trySave(t, r, []byte("two")), restic.Unreachable)
	})
	wantOnly(t, restic.Repository{Access: restic.Volumes(filepath.Join(s3.Dir, s3.Bucket), passphrase)}, "one")
}

// largest returns the largest file below a directory.
func largest(t *testing.T, dir string) (name string) {
	files := restictest.Files(t, dir)
	for path, content := range files {
		if len(content) > len(files[name]) {
			name = path
		}
	}
	return name
}

func TestDamagedStore(t *testing.T) {
	t.Parallel()
	flip := func(t *testing.T, file string) {
		content, err := os.ReadFile(file)
		must(t, err)
		content[len(content)/2] ^= 1
		must(t, os.Remove(file)) // it is read-only
		must(t, os.WriteFile(file, content, 0o600))
	}
	remove := func(t *testing.T, file string) { must(t, os.Remove(file)) }
	for _, c := range []struct {
		name, dir string
		damage    func(*testing.T, string)
	}{
		{"changed data", "data", flip}, {"missing data", "data", remove}, {"changed index", "index", flip}, {"missing index", "index", remove}, {"changed snapshot", "snapshots", flip},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			r := inDirectory(t, t.TempDir())
			saved := save(t, r, noise(64<<10))
			c.damage(t, largest(t, filepath.Join(r.Access.Repository, c.dir)))
			wantReason(t, r.Check(t.Context(), true), restic.Damaged)
			parent := t.TempDir()
			wantReason(t, r.Fetch(t.Context(), saved.ID, db, filepath.Join(parent, "restored"), nil), restic.Damaged)
			if left, _ := os.ReadDir(parent); len(left) > 0 {
				t.Errorf("the failed restore has left %v", left)
			}
		})
	}
}
