package api_test

import (
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

func TestOnlyTheSameRequestRepeatsAJoin(t *testing.T) {
	for _, role := range []object.Role{object.RoleMaster, object.RoleNode} {
		t.Run(string(role), func(t *testing.T) {
			w := newWorld(t, "m1")
			token, err := w.admin().CreateToken(t.Context(), object.TokenRequest{Role: role, Uses: 1})
			if err != nil {
				t.Fatal(err)
			}
			machine := w.at(client.Config{Addrs: w.addrs, Token: token.Token})
			join := func(name string, csr []byte) error {
				_, err := machine.Join(t.Context(), object.JoinRequest{Token: token.Token, Name: name, CSR: string(csr)})
				return err
			}
			_, own, _ := pki.NewRequest("a")
			_, other, _ := pki.NewRequest("a")
			for range 2 {
				if err := join("a", own); err != nil {
					t.Fatal(err)
				}
			}
			wantCode(t, join("a", other), object.CodeForbidden)
			wantCode(t, join("b", own), object.CodeForbidden)

			if role == object.RoleMaster {
				member{w.shared, "m1"}.AddMaster(t.Context(), object.Master{Name: "a"})
				err = w.admin().RemoveMaster(t.Context(), "a")
			} else {
				w.write(readyNode("a", "127.0.0.1:1"))
				err = w.admin().RemoveNode(t.Context(), client.NodeRemoval{Name: "a"})
			}
			if err != nil {
				t.Fatal(err)
			}
			wantCode(t, join("a", own), object.CodeForbidden)
		})
	}
}

// The leader is lost twice while a machine is added: after it has stored the token, and after it has counted its only use.
func TestAMachineJoinsAlthoughAnswersAreLost(t *testing.T) {
	for _, role := range []object.Role{object.RoleMaster, object.RoleNode} {
		t.Run(string(role), func(t *testing.T) {
			w := newWorld(t, "m1", "m2")
			w.unanswered()
			token := w.token(object.TokenRequest{Role: role, Uses: 1})
			w.unanswered()
			if _, _, err := w.join(token.Token, "a", ""); err != nil {
				t.Fatal(err)
			}
			_, _, err := w.join(token.Token, "b", role)
			wantCode(t, err, object.CodeForbidden)
		})
	}
}
