package clustertest

import (
	"strconv"
	"testing"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/object"
)

func TestProblemsOfRetention(t *testing.T) {
	t.Parallel()
	c := startWithStores(t, Options{Masters: 1})
	ref := c.startRun("nightly")
	for i, reason := range []string{api.BackupRetentionPostponed, api.BackupRetentionFailed, ""} {
		var result error
		if reason != "" {
			result = &object.Error{Code: object.CodeInvalid, Reason: reason, Message: reason}
		}
		c.await("nightly", object.BackupFinish).result <- result
		if st := c.end(ref, result); st.Retention != reason || (st.Failure != "") != (reason == api.BackupRetentionFailed) || st.Good.IsZero() {
			t.Errorf("after %q: %+v", reason, st)
		}
		_, err := c.admin.RunBackup(c.ctx, ref, object.BackupRequest{ID: "run-" + strconv.Itoa(i)})
		c.must(err)
	}
}

func TestRotationSavesTheNewKeys(t *testing.T) {
	t.Parallel()
	c := startWithStores(t, Options{Masters: 1, Disk: true})
	ref := c.startRun("nightly")
	before := c.end(ref, nil)
	_, err := c.admin.Rotate(c.ctx, object.RotateKeyring, object.RotationRequest{Target: 1, PublicKey: true})
	c.must(err)
	step := c.await("nightly", object.BackupFinish)
	if st := step.Backup.Status; !st.OldKeys || !st.Run.StateOnly {
		t.Errorf("after the rotation: %+v, %+v", st, st.Run)
	}
	step.result <- nil
	if st := c.end(ref, nil); st.OldKeys || !st.Good.Equal(before.Good) {
		t.Errorf("after the state was saved: %+v", st)
	}
}
