package api

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestRotationDoesNotWaitForRemovedLogins(t *testing.T) {
	now := time.Now()
	objects := []object.Object{&object.IdentityProvider{Meta: object.Meta{Kind: object.KindIdentityProvider, Name: "ci"},
		Spec: object.IdentityProviderSpec{Logins: []object.ProviderLogin{{Name: "deploy", Role: "user"}}}}}
	for holder, login := range map[string]string{"valid": "ci/deploy", "no-login": "ci/plan", "no-provider": "old/deploy"} {
		objects = append(objects, &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: holder},
			Spec: object.CertificateSpec{Holder: holder, Role: object.RoleUser, Login: login, Expires: now.Add(time.Hour)}})
	}
	if got := usersOfOldCA(state.Load(1, objects).Snapshot(), 1, "", now); len(got) != 1 || got[0].Name != "valid" {
		t.Errorf("the rotation waits for %+v", got)
	}
}
