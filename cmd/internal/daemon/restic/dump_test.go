package restic_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

var commands = &object.VolumeBackupSpec{Dump: []string{"pg_dump", "a, b"}, Load: []string{"pg_restore"}}

func saveDump(t *testing.T, r restic.Repository, content []byte, result error) (object.BackupCopy, error) {
	return r.SaveDump(t.Context(), commands, restic.SaveOptions{Volume: db, Time: time.Now()}, func(_ context.Context, out io.Writer) error {
		_, err := out.Write(content)
		return errors.Join(err, result)
	})
}

func wantNoBackup(t *testing.T, r restic.Repository, err error) {
	t.Helper()
	listed, listErr := r.List(t.Context())
	if err == nil || listErr != nil || len(listed) > 0 {
		t.Fatalf("the result is %v, and the store has %v, %v", err, listed, listErr)
	}
}

// wrapRestic runs a shell script in place of restic, which is $RESTIC there.
func wrapRestic(t *testing.T, script string) {
	program, err := exec.LookPath("restic")
	must(t, err)
	dir := t.TempDir()
	must(t, os.WriteFile(filepath.Join(dir, "restic"), []byte("#!/bin/sh\nRESTIC="+program+"\n"+script), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
}

func TestOnlyACompleteDumpIsABackup(t *testing.T) {
	t.Parallel()
	s3 := restictest.StartS3(t, "127.0.0.1:0")
	r, content := inBucket(t, s3), noise(1<<20)
	_, err := saveDump(t, r, content, errors.New("exit code 1"))
	wantNoBackup(t, r, err)
	_, err = saveDump(t, r, nil, nil)
	wantNoBackup(t, r, err)
	full := refusing(t, r, s3, "QuotaExceeded", "storage cap exceeded", func(request *http.Request) bool {
		return request.Method == http.MethodPut && strings.Contains(request.URL.Path, "/data/")
	})
	_, err = saveDump(t, full, content, nil)
	wantReason(t, err, restic.Full)
	wantNoBackup(t, r, err)

	saved, err := saveDump(t, r, content, nil)
	must(t, err)
	s, err := r.FindBackup(t.Context(), saved.ID, db)
	must(t, err)
	file, err := os.Create(filepath.Join(t.TempDir(), "dump"))
	must(t, err)
	defer file.Close()
	must(t, r.ReadDump(t.Context(), s, file, nil))
	if got, _ := io.ReadAll(file); !bytes.Equal(got, content) || !saved.Dump || !reflect.DeepEqual(s.Commands, commands) {
		t.Errorf("read %d bytes of %+v", len(got), s)
	}
	must(t, r.Try(t.Context(), saved, filepath.Join(t.TempDir(), "tried"), nil))
}

// When its parent is killed, restic may see the end of its input and save a snapshot.
func TestSnapshotOfACutDumpIsNoBackup(t *testing.T) {
	r := inDirectory(t, t.TempDir())
	wrapRestic(t, `head -c 1000 | $RESTIC "$@"`)
	_, err := saveDump(t, r, noise(4<<20), nil)
	wantNoBackup(t, r, err)
	left, err := r.Snapshots(t.Context())
	if must(t, err); len(left) != 1 {
		t.Fatalf("restic has left %v", left)
	}
	_, err = r.FindBackup(t.Context(), left[0].ID, db)
	wantReason(t, err, restic.NoCopy)
}

func TestServiceErrorsGetTheirOwnAdvice(t *testing.T) {
	t.Parallel()
	s3 := restictest.StartS3(t, "127.0.0.1:0")
	r := inBucket(t, s3)
	capped := refusing(t, r, s3, "AccessDenied", "Cannot download file, download bandwidth or transaction (Class B) cap exceeded.", func(request *http.Request) bool {
		return strings.Contains(request.URL.Path, "/keys/")
	})
	wantReason(t, wantUnknown(t, capped), restic.Capped)
	for _, part := range []string{"/", "/config"} {
		unauthorized := through(t, r, s3, func(w http.ResponseWriter, request *http.Request) bool {
			fails := strings.Contains(request.URL.Path, part)
			if fails {
				http.Error(w, "<html>the page of a proxy</html>", http.StatusUnauthorized)
			}
			return fails
		})
		wantReason(t, wantUnknown(t, unauthorized), restic.Denied)
	}
}
