package agent_test

import (
	"context"
	"crypto/tls"
	"maps"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/podidentity"
)

// authority issues certificates of an hour as the masters do, unless they are away.
type authority struct {
	m      *masters
	ca     *pki.CA
	issued int
}

func (a *authority) PodCertificate(_ context.Context, pod object.Ref, created uint64, csr []byte) (object.Joined, error) {
	a.m.mu.Lock()
	defer a.m.mu.Unlock()
	if p := a.m.pods[pod]; a.m.away {
		return object.Joined{}, errAway
	} else if p == nil || p.Created != created {
		return object.Joined{}, object.Errorf(object.CodeNotFound, pod, "does not exist")
	}
	r, err := pki.ParseRequest(csr)
	if err != nil {
		return object.Joined{}, err
	}
	chain, err := a.ca.IssueLogin(r, pod.Name, "user", "pod:x", time.Hour)
	a.issued++
	out := object.Joined{Certificate: string(chain), CA: string(a.ca.CertPEM())}
	for _, at := range a.m.api {
		out.Masters = append(out.Masters, object.Master{API: at, Voter: true})
	}
	return out, err
}

// withIdentities runs a test in virtual time on a node whose pods can have an identity.
func withIdentities(t *testing.T, s fake.Script, f func(*world, *authority)) {
	t.Helper()
	if testing.Short() || !machine.Privileged() {
		t.Skip("mounting needs root")
	}
	synctest.Test(t, func(t *testing.T) {
		ca, err := pki.NewCA("test")
		if err != nil {
			t.Fatal(err)
		}
		w := newWorld(t, s)
		w.stop()
		a := &authority{m: w.m, ca: ca}
		w.issuer, w.m.api = podidentity.Issuer{Masters: a}, []string{"192.0.2.1:7400"}
		w.start()
		f(w, a)
	})
}

// identityOf returns the files that a container finds, after checking them.
func (w *world) identityOf(id string) map[string]string {
	w.t.Helper()
	spec, _ := w.r.Spec(id)
	if !slices.Contains(spec.Env, "BERTH_CONFIG=/run/berth/config") {
		w.t.Errorf("the environment is %v", spec.Env)
	}
	files := map[string]string{}
	for _, m := range spec.Mounts {
		if m.Target != "/run/berth" {
			continue
		}
		if !m.ReadOnly {
			w.t.Error("a container can write its identity")
		}
		for _, name := range []string{"config", "ca.crt", "tls.crt", "tls.key"} {
			b, err := os.ReadFile(filepath.Join(m.Source, name))
			if err != nil {
				w.t.Error(err)
			}
			files[name] = string(b)
		}
		if _, err := client.Load("", func(name string) string {
			return map[string]string{"BERTH_CONFIG": filepath.Join(m.Source, "config")}[name]
		}); err != nil {
			w.t.Errorf("the client cannot use the configuration: %v", err)
		}
	}
	if _, err := tls.X509KeyPair([]byte(files["tls.crt"]), []byte(files["tls.key"])); err != nil {
		w.t.Errorf("%v in %v", err, slices.Sorted(maps.Keys(files)))
	}
	return files
}

// left returns how long a certificate lasts.
func left(t *testing.T, files map[string]string) time.Duration {
	t.Helper()
	leaf, err := pki.Leaf([]byte(files["tls.crt"]))
	if err != nil {
		t.Fatal(err)
	}
	return time.Until(leaf.NotAfter)
}

//tier:long
func TestPodIdentityIsRenewed(t *testing.T) {
	withIdentities(t, nil, func(w *world, a *authority) {
		pod := one("web:1")
		pod.Identity = true
		pod.Containers = append(pod.Containers, object.Container{Name: "log", Image: "log:1", Sidecar: true})
		ref := w.m.create("p", pod)
		s := w.m.wait(t, ref, time.Minute, "ready", ready)
		id := s.Containers[0].ID
		first := w.identityOf(id)
		if other := w.identityOf(s.Containers[1].ID); !maps.Equal(first, other) || !strings.Contains(first["config"], "192.0.2.1:7400") {
			t.Errorf("%v, and the sidecar has %v", first, other)
		}

		// At any time a third of its life is left, and the key is that of the beginning.
		for range 100 {
			time.Sleep(5 * time.Minute)
			synctest.Wait()
			if now := w.identityOf(id); left(t, now) < 19*time.Minute || now["tls.key"] != first["tls.key"] {
				t.Fatalf("the certificate ends in %s, another key: %v", left(t, now), now["tls.key"] != first["tls.key"])
			}
		}
		if a.issued < 12 || a.issued > 15 {
			t.Errorf("%d certificates in %s", a.issued, 500*time.Minute)
		}

		// Masters that are away for longer than the certificate lasts.
		w.m.setAway(true)
		time.Sleep(2 * time.Hour)
		w.m.setAway(false)
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		if now := w.identityOf(id); left(t, now) < 50*time.Minute {
			t.Errorf("when the masters are back the certificate ends in %s", left(t, now))
		}

		// An agent that comes back finds the pod, and goes on.
		w.stop()
		time.Sleep(50 * time.Minute)
		w.start()
		time.Sleep(time.Minute)
		synctest.Wait()
		if now := w.identityOf(id); left(t, now) < 50*time.Minute || now["tls.key"] != first["tls.key"] || len(w.running()) != 2 || w.r.Starts() != 2 {
			t.Errorf("after a restart of the agent the certificate ends in %s, %d starts", left(t, now), w.r.Starts())
		}

		// The masters move.
		w.m.mu.Lock()
		w.m.api = []string{"192.0.2.3:7400", "192.0.2.2:7400"}
		w.m.mu.Unlock()
		before := w.identityOf(id)
		time.Sleep(10 * time.Second)
		synctest.Wait()
		now := w.identityOf(id)
		if now["tls.crt"] != before["tls.crt"] || strings.Contains(now["config"], "192.0.2.1") || !strings.Contains(now["config"], "192.0.2.2:7400") || !strings.Contains(now["config"], "192.0.2.3:7400") {
			t.Errorf("the configuration is %s", now["config"])
		}

		w.m.stop(ref)
		w.m.wait(t, ref, time.Minute, "stopped", phase(object.PodStopped))
		count := a.issued
		time.Sleep(2 * time.Hour)
		if a.issued != count {
			t.Error("the certificate of a pod that has ended is renewed")
		}
	})
}

func TestPodWaitsForItsIdentity(t *testing.T) {
	withIdentities(t, nil, func(w *world, a *authority) {
		pod := one("web:1")
		pod.Identity = true
		w.m.mu.Lock()
		a.m.away = true // but for watches that are there
		w.m.mu.Unlock()
		ref := w.m.create("p", pod)
		time.Sleep(time.Minute)
		if len(w.running()) != 0 {
			t.Error("it runs without its certificate")
		}
		w.m.setAway(false)
		s := w.m.wait(t, ref, time.Minute, "ready", ready)
		w.identityOf(s.Containers[0].ID)
	})
}

func TestToolsHearWhereTheMastersAre(t *testing.T) {
	inNetwork(t, func(w *world, x *tool) {
		at := func(s ...string) (out []netip.AddrPort) {
			for _, a := range s {
				out = append(out, netip.MustParseAddrPort(a))
			}
			return out
		}
		w.m.mu.Lock()
		w.m.api = []string{"192.0.2.2:7400", "192.0.2.1:7400", "[2001:db8::1]:7400"}
		w.m.mu.Unlock()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if x.last() != nil {
			t.Error("tools get a view before the first list of the masters is complete")
		}
		w.m.told(object.WatchSynced, 5, service("a", 3))
		if v := x.last(); v == nil || !slices.Equal(v.Masters, at("192.0.2.1:7400", "192.0.2.2:7400", "[2001:db8::1]:7400")) {
			t.Fatalf("%+v", v)
		}
		w.m.mu.Lock()
		w.m.api = []string{"192.0.2.2:7400"}
		w.m.mu.Unlock()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if v := x.last(); !slices.Equal(v.Masters, at("192.0.2.2:7400")) || len(v.Services) != 1 {
			t.Errorf("%+v", v)
		}

		// An agent that starts while the masters are away knows them.
		w.stop()
		w.m.setAway(true)
		x.set(func() { x.views = nil })
		w.start()
		time.Sleep(time.Second)
		synctest.Wait()
		if v := x.last(); v == nil || !slices.Equal(v.Masters, at("192.0.2.2:7400")) {
			t.Errorf("%+v", v)
		}
	})
}
