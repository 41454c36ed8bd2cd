package api_test

import (
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

func TestStatusListsExpiringTokens(t *testing.T) {
	const day = 24 * time.Hour
	w := newWorld(t, "m1")
	for _, request := range []object.TokenRequest{
		{Comment: "ci", Role: object.RolePlanner, TTL: object.Duration(10 * day)},
		{Comment: "far away", Role: object.RolePlanner, TTL: object.Duration(30 * day)},
		{Comment: "meant to end soon", Role: object.RolePlanner, TTL: object.Duration(7 * day)},
		{Comment: "for a login", Role: object.RolePlanner, Uses: 1, TTL: object.Duration(10 * day)},
	} {
		if _, err := w.admin().CreateToken(t.Context(), request); err != nil {
			t.Fatal(err)
		}
	}
	w.ahead.Store(int64(4 * day))
	for role, want := range map[string]string{"admin": "ci", "planner": "", "user": ""} {
		status, err := w.as("kim", role).Status(t.Context())
		got := ""
		for _, token := range status.ExpiringTokens {
			got += token.Comment
		}
		if err != nil || got != want {
			t.Errorf("the role %s sees %q, want %q; the error is %v", role, got, want, err)
		}
	}
}
