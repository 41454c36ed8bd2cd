package restic_test

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

func TestRegionOfBucket(t *testing.T) {
	t.Parallel()
	r := inBucket(t, restictest.StartS3(t, "127.0.0.1:0"))
	save(t, r, []byte("one")) // restic asks the bucket

	r.Access.Region = restictest.Region
	wantOnly(t, r, "one")

	r.Access.Region = "us-east-1"
	if err := wantUnknown(t, r); !strings.Contains(err.Error(), "expecting '"+restictest.Region+"'") {
		t.Errorf("the error does not name the bucket's region: %v", err)
	}
}
