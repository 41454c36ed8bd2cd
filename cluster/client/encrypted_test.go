package client

import (
	"net/http"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/plan"
)

// Masters of format 3 decrypt only whole values, and encrypt none again.
func TestEncryptedValuesAtAnOlderMaster(t *testing.T) {
	ours := newCluster(t, "ours")
	addr := ours.serve(ours.identity("m", pki.RoleMaster).ServerTLS(), func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set(object.FormatHeader, "3")
		w.WriteHeader(http.StatusBadRequest)
		_, _ = w.Write([]byte(`{"error":{"code":"invalid","message":"refused","diagnostics":[{"severity":"error","summary":"Cannot decrypt a value"}]}}`))
	})
	k, err := New(Config{Addrs: []string{addr}, TLS: ours.identity("ann", "admin").ClientTLS(pki.RoleMaster, "")})
	if err != nil {
		t.Fatal(err)
	}
	defer k.Close()
	advisesUpgrade := func(err error) bool {
		found := err.(*object.Error).Diagnostics
		return strings.Contains(found[len(found)-1].Detail, "upgrade the masters")
	}
	whole := object.Ciphertext{Scope: object.CiphertextScope{Cluster: "00", Namespaces: []string{"a"}, Objects: []string{"secret.db"}}, Payload: []byte("age-encryption")}.String()
	for text, want := range map[string]bool{whole: false, "password=" + whole: true} {
		secret := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: "a", Name: "db"}, Spec: object.SecretSpec{Data: map[string]object.Sensitive{"k": {Encrypted: text}}}}
		if _, err := k.MakePlan(t.Context(), &plan.Request{Desired: &plan.Desired{Stack: "shop", Objects: []plan.Object{{Object: secret}}}}, nil); advisesUpgrade(err) != want {
			t.Errorf("%s: %+v", text, err)
		}
	}
	if _, err := k.Reencrypt(t.Context(), []string{whole}); !advisesUpgrade(err) {
		t.Errorf("%+v", err)
	}
}
