package api_test

import (
	"errors"
	"io"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestAnImagePullBelongsToItsNode(t *testing.T) {
	w := newWorld(t, "m1")
	pull := &object.ImagePull{
		Meta: object.Meta{Kind: object.KindImagePull, Namespace: "default", Name: "web"},
		Spec: object.ImagePullSpec{Node: "n1", Pod: object.PodImages{Logins: []string{"registry"}}},
	}
	w.write(pull, &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "default", Name: "registry"}})
	hasLogin := func(node string) bool {
		_, err := w.as(node, "node").RegistryLogin(t.Context(), "default", "registry")
		return err == nil
	}
	watch := func(node string) (done []object.ImagePullReport) {
		err := w.as(node, "node").WatchImagePulls(t.Context(), node, 0, func(e object.WatchEvent) error {
			if e.Op == object.WatchSynced {
				return io.EOF
			}
			done = append(done, object.ImagePullReport{Ref: e.Ref, Created: e.Object.Head().Created, Status: object.ImagePullStatus{Done: true}})
			return nil
		})
		if !errors.Is(err, io.EOF) {
			t.Fatal(err)
		}
		return done
	}
	if len(watch("n2")) > 0 || hasLogin("n2") {
		t.Error("another node gets the pull or its login")
	}
	for _, node := range []string{"n2", "n1"} {
		if _, err := w.as(node, "node").Report(t.Context(), object.Report{Node: node, Pulls: watch("n1")}); err != nil {
			t.Fatal(err)
		}
		if got, want := hasLogin("n1"), node != "n1"; got != want {
			t.Errorf("after %s has reported the end of the pull, n1 gets the login: %t", node, got)
		}
	}
}
