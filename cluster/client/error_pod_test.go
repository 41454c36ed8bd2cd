package client

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestMastersAreNotBlamedForAPod(t *testing.T) {
	answer := object.Errorf(object.CodeUnavailable, object.Ref{Kind: object.KindPod, Namespace: "shop", Name: "db-0"}, "container db is not running")
	if err := (refusals{{"m1", answer}, {"m2", answer}}).exhausted(answer); err.Error() != answer.Error() {
		t.Error(err)
	}
}
