package api_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// forget makes all masters know what they knew at a snapshot, until they catch up.
func (w *world) forget(then *state.Snapshot) {
	w.shared.mu.Lock()
	defer w.shared.mu.Unlock()
	w.shared.started = then
}

func (w *world) now() *state.Snapshot {
	w.shared.mu.Lock()
	defer w.shared.mu.Unlock()
	return w.shared.store.Snapshot()
}

// Masters that have just been started have the state of their last snapshots. They use it neither
// to authenticate clients nor to report that an object is missing.
func TestNoAnswerBeforeTheMastersHaveCaughtUp(t *testing.T) {
	w, ctx := newWorld(t, "m1", "m2"), context.Background()
	c := w.admin()
	before := w.now()
	made, err := c.Create(ctx, configMap("default", "web", map[string]string{"a": "1"}))
	if err != nil {
		t.Fatal(err)
	}
	ref, version := made.Object.Ref(), made.Object.Head().Version
	plan, err := c.Plan(ctx, &object.Plan{Stack: "shop", Expect: []object.Expectation{{Ref: ref, Version: version}}})
	if err != nil {
		t.Fatal(err)
	}

	w.forget(before)
	_, err = c.Delete(ctx, ref, version+1)
	wantCode(t, err, object.CodeConflict) // not CodeNotFound
	w.forget(before)
	if _, err := c.Apply(ctx, object.ApplyRequest{Plan: *plan}); err != nil {
		t.Errorf("a good plan: %v", err)
	}
	w.forget(before)
	if got, err := c.Get(ctx, ref); err != nil || got.Head().Version != version {
		t.Errorf("read: %v", err)
	}
}

func TestRevokedTokensAfterAStart(t *testing.T) {
	w, ctx := newWorld(t, "m1", "m2"), context.Background()
	c := w.admin()
	token, err := c.CreateToken(ctx, object.TokenRequest{Role: object.RoleAdmin, TTL: object.Duration(time.Hour)})
	if err != nil {
		t.Fatal(err)
	}
	with := w.now()
	if err := c.RevokeToken(ctx, token.ID); err != nil {
		t.Fatal(err)
	}
	for _, addr := range w.addrs {
		for path, method := range map[string]string{
			"/v1/config_maps": http.MethodGet, "/v1/config_maps?stale=true": http.MethodGet, "/metrics": http.MethodGet, "/v1/status": http.MethodGet, "/v1/tokens": http.MethodPost,
		} {
			w.forget(with)
			if status, b, _ := w.raw(nil, addr, method, path, []byte(`{"role":"admin"}`), "Authorization", "Bearer "+token.Token, "Content-Type", "application/json"); status != http.StatusUnauthorized {
				t.Errorf("%s %s with a revoked token: %d %.200s", method, path, status, b)
			}
		}
	}
	// A follower that has not heard of the leader for a while is as old. It accepts the token until it
	// has asked the leader for its index, and has applied the log up to that.
	w.forget(nil)
	w.shared.mu.Lock()
	w.shared.lagging, w.shared.silent = with, time.Minute
	w.shared.mu.Unlock()
	if status, _, _ := w.raw(nil, w.addrs[1], http.MethodGet, "/v1/config_maps?stale=true", nil, "Authorization", "Bearer "+token.Token); status != http.StatusUnauthorized {
		t.Errorf("at a follower that was cut off: %d", status)
	}
}

func TestRevokedCertificatesAfterAStart(t *testing.T) {
	w, ctx := newWorld(t, "m1", "m2"), context.Background()
	c := w.admin()
	_, ann := w.enter(c, "ann", object.RoleAdmin)
	with := w.now()
	if _, err := c.Delete(ctx, certificate("ann"), 0); err != nil {
		t.Fatal(err)
	}
	for _, addr := range w.addrs {
		for path, method := range map[string]string{
			"/v1/config_maps": http.MethodGet, "/v1/config_maps?stale=true": http.MethodGet, "/metrics": http.MethodGet, "/v1/status": http.MethodGet, "/v1/watch?stale=true": http.MethodGet, "/v1/tokens": http.MethodPost, "/v1/renew": http.MethodPost,
		} {
			w.forget(with)
			if status, b, _ := w.raw(ann, addr, method, path, []byte(`{"role":"admin"}`), "Content-Type", "application/json"); status != http.StatusUnauthorized {
				t.Errorf("%s %s with a revoked certificate: %d %.200s", method, path, status, b)
			}
		}
	}
}

// A master that has been replaced and does not know it yet refuses nothing by what it
// knows: the client is sent on.
func TestRefusalsOfAReplacedLeader(t *testing.T) {
	w, ctx := newWorld(t, "m1"), context.Background()
	c := w.at(client.Config{Addrs: w.addrs, TLS: w.identity("admin", "admin").ClientTLS(pki.RoleMaster, "")})
	before := w.now()
	made, err := c.Create(ctx, configMap("default", "web", nil))
	if err != nil {
		t.Fatal(err)
	}
	w.shared.mu.Lock()
	w.shared.behind = before
	w.shared.mu.Unlock()
	_, err = c.Delete(ctx, made.Object.Ref(), 0)
	wantCode(t, err, object.CodeNoLeader)
	if _, err := c.Delete(ctx, made.Object.Ref(), 0); err != nil {
		t.Errorf("asked again: %v", err)
	}
	_, err = c.Delete(ctx, made.Object.Ref(), 0)
	wantCode(t, err, object.CodeNotFound)
}
