package ssh

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/openssh/sshtest"
)

func lock(t *testing.T, conn *Conn, holder string) *Lock {
	t.Helper()
	l, err := conn.Lock(t.Context(), holder)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Release)
	return l
}

func TestLockNamesItsHolder(t *testing.T) {
	s := sshtest.Start(t, "MaxSessions 1")
	first, second := connect(t, s, "careful"), connect(t, s, "root")
	held := lock(t, first, "kim@laptop")
	if _, err := second.Lock(t.Context(), "ci"); !errors.Is(err, ErrLocked) || !strings.Contains(err.Error(), "kim@laptop since") {
		t.Fatalf("got %v", err)
	}
	if _, err := second.Lock(t.Context(), "kim@laptop"); !errors.Is(err, ErrOwnLock) {
		t.Fatalf("the holder itself got %v", err)
	}
	held.Release()
	lock(t, second, "ci")
	select {
	case <-held.Lost():
		t.Error("a released lock counts as lost")
	default:
	}
}

func TestLockWaitsForOrphanedStep(t *testing.T) {
	s := sshtest.Start(t)
	first, second := connect(t, s, "ops"), connect(t, s, "root")
	held := lock(t, first, "first")
	go first.Run(t.Context(), Command{Step: true, Script: `echo yes >/run/busy
		while [ -e /run/busy ]; do sleep 0.05; done; echo output; echo yes >/run/finished`})
	sshtest.Await(t, "the step runs", func() bool { return readRun(s, "busy") != "" })
	first.Close()
	<-held.Lost()
	sshtest.Await(t, "the next client waits for the step", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err := second.Lock(ctx, "second")
		if err == nil {
			t.Fatal("the lock was granted during a step")
		}
		return errors.Is(err, context.DeadlineExceeded)
	})
	os.Remove(filepath.Join(s.Dir, "run/busy"))
	sshtest.Await(t, "the step finishes", func() bool { return readRun(s, "finished") != "" })
}

func TestLockEndsWithoutHeartbeats(t *testing.T) {
	s := sshtest.Start(t)
	conn := connect(t, s, "root")
	var held *Lock
	expiry := time.Second / 2
	sshtest.Await(t, "the expiry is long enough for this machine", func() bool {
		expiry *= 2
		held, _ = conn.lockFor(t.Context(), "first", expiry)
		return held != nil
	})
	resume := s.Freeze(t)
	<-held.Lost()
	sshtest.Await(t, "the machine ends the lock", func() bool { return readRun(s, "berth-lock/holder") == "" })
	resume()
	if _, err := conn.Run(t.Context(), Command{Script: ":", Step: true}); !errors.Is(err, ErrLocked) {
		t.Errorf("a step after the loss of the lock: %v", err)
	}
}
