package access

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestRevokingTwiceSuggestsNoName(t *testing.T) {
	list := []*object.Certificate{{Meta: object.Meta{Name: "38f1d0e9450a"}, Spec: object.CertificateSpec{Holder: "kim", Revoked: time.Now()}}}
	if got := unlisted("kim", list); !strings.Contains(got, "already revoked") {
		t.Errorf("the message is %q", got)
	}
}
