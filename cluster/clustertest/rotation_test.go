package clustertest

import (
	"bytes"
	"context"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// login returns a function that connects as an administrator whose recorded certificate is in a client
// configuration, as each berth command does.
func (c *Cluster) login(t *testing.T, name string) (connect func(addresses ...string) *client.Client) {
	dir := t.TempDir()
	c.WriteIdentity(dir, name, object.RoleAdmin)
	id, err := pki.Files{Dir: dir}.Identity()
	must(t, err)
	_, err = c.Client().Create(testContext(t), &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: id.Serial()}, Spec: object.CertificateSpec{PEM: string(pki.EncodeCertificate(id.Leaf()))}})
	file := client.File{Current: "c", Clusters: map[string]client.Context{"c": {Addresses: c.Addresses(), CA: "ca.crt", Cert: "tls.pem"}}}
	must(t, err, file.Write(filepath.Join(dir, "config")))
	return func(addresses ...string) *client.Client {
		env := map[string]string{"BERTH_CONFIG": filepath.Join(dir, "config"), "BERTH_ADDR": strings.Join(addresses, ",")}
		config, err := client.Load("", func(name string) string { return env[name] })
		must(t, err)
		config.Patience = time.Minute
		k, err := client.New(config)
		must(t, err)
		t.Cleanup(k.Close)
		return k
	}
}

// finishRotation runs a rotation to its end, and checks that all masters have reached it.
func (c *Cluster) finishRotation(t *testing.T, k *client.Client, what string, req object.RotationRequest) {
	t.Helper()
	r, err := k.Rotation(testContext(t), what)
	must(t, err)
	req.Target = r.Target
	c.Eventually("the rotation ends", func() bool {
		r, err = k.Rotate(testContext(t), what, req)
		must(t, err)
		return r.Stage.Generation == req.Target
	})
	if r.Unfinished {
		t.Fatalf("not all masters have finished: %+v", r)
	}
}

func secretRef(name string) object.Ref {
	return object.Ref{Kind: object.KindSecret, Namespace: object.DefaultNamespace, Name: name}
}

// sealedSecret returns a secret whose value is its name.
func sealedSecret(t *testing.T, keys *seal.Keyring, name string) *object.Secret {
	value, err := keys.Seal(secretRef(name), "k", name)
	must(t, err)
	return &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: object.DefaultNamespace, Name: name}, Spec: object.SecretSpec{Data: map[string]object.Sensitive{"k": value}}}
}

// checkSecrets checks that each master has one key, which decrypts all secrets.
func (c *Cluster) checkSecrets(t *testing.T) {
	t.Helper()
	for _, m := range c.Masters() {
		if keys := c.Keys(m).Describe().Keys; len(keys) != 1 {
			t.Errorf("%s has the keys %v", m, keys)
		}
		for s := range state.All[*object.Secret](c.Snapshot(), object.KindSecret) {
			if plain, err := c.Keys(m).Reveal(s.Ref(), "k", s.Spec.Data["k"]); plain != s.Name {
				t.Fatalf("%s reads %q in %s: %v", m, plain, s.Name, err)
			}
		}
	}
}

func TestRotationsUnderLoad(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes several seconds")
	}
	c, ctx := Start(t, Options{Nodes: 2, Disk: true, Sockets: true, ElectionTimeout: 2 * time.Second}), testContext(t)
	admin, retired := c.login(t, "ann")(), c.Identity("m2", object.RoleMaster)
	applied, err := c.Apply(ctx, admin, "shop", deployment("web", "web:1", 3))
	must(t, err)
	c.Eventually("the pods run", func() bool { return phase(c.Snapshot(), applied.Revision) == object.RevisionHealthy })
	pods := func() (out []string) {
		for p := range state.All[*object.Pod](c.Snapshot(), object.KindPod) {
			out = append(out, fmt.Sprint(p.Name, p.Created, p.Version, p.Status.Ready))
		}
		return out
	}
	before := pods()
	oldKey, err := c.CA("m1").KeyPEM()
	must(t, err)

	// One user for each master writes and reads, so that most requests are forwarded. Another watches.
	loading, stop := context.WithCancel(ctx)
	var load sync.WaitGroup
	defer load.Wait()
	defer stop()
	var written, watched atomic.Int64
	repeat := func(request func(i int) error) {
		load.Go(func() {
			for i, pace := 0, time.Tick(10*time.Millisecond); loading.Err() == nil; i++ {
				if err := request(i); err != nil {
					t.Errorf("a request failed: %v", err)
					return
				}
				<-pace
			}
		})
	}
	for _, m := range c.Masters() {
		k := c.login(t, "user-"+m)(c.Address(m))
		repeat(func(i int) error {
			o := configMap(m+"-"+strconv.Itoa(i), "x")
			_, err := k.Create(ctx, o)
			if written.Add(1); err == nil {
				_, err = k.Get(ctx, o.Ref())
			}
			return err
		})
	}
	repeat(func(i int) error {
		_, err := c.Propose(ctx, create(sealedSecret(t, c.Keys(c.LeaderNow()), "s"+strconv.Itoa(i))))
		return err
	})
	load.Go(func() {
		err := admin.Watch(loading, client.WatchOptions{Kinds: []object.Kind{object.KindConfigMap}}, func(object.WatchEvent) error { watched.Add(1); return nil })
		if loading.Err() == nil {
			t.Errorf("the watch ended: %v", err)
		}
	})
	progress := func() {
		from, seen := written.Load(), watched.Load()
		c.Eventually("the load continues", func() bool { return t.Failed() || written.Load() > from+30 && watched.Load() > seen+30 })
	}
	for range 2 {
		for _, what := range []string{object.RotateCA, object.RotateKeyring} {
			progress()
			c.finishRotation(t, admin, what, object.RotationRequest{})
		}
		if _, err := c.ClientOf(retired).Status(ctx); !object.IsCode(err, object.CodeUnauthorized) {
			t.Errorf("a certificate of the old CA: %v", err)
		}
	}
	progress()
	stop()
	load.Wait()

	if after := pods(); !slices.Equal(before, after) {
		t.Errorf("the pods were %v and are %v", before, after)
	}
	c.checkSecrets(t)
	c.SameEverywhere()
	for _, m := range c.Masters() {
		stored, err := os.ReadFile(filepath.Join(c.disk(m), "pki", "ca.key"))
		must(t, err)
		if _, rest := pem.Decode(stored); bytes.Contains(stored, oldKey) || bytes.Contains(firstBlock(rest), []byte("PRIVATE KEY")) {
			t.Errorf("%s still has an old key", m)
		}
	}
}

func firstBlock(text []byte) []byte {
	block, _ := pem.Decode(text)
	return block.Bytes
}

// All masters lose their power when only one of them has stored a step. The cluster must work afterwards,
// and the rotation must end with the key that it began with.
func TestRotationsResumeAfterEachStep(t *testing.T) {
	if testing.Short() {
		t.Skip("it takes several seconds")
	}
	c := Start(t, Options{Nodes: 1, Disk: true, Sockets: true})
	connect := c.login(t, "ann")
	_, err := c.Propose(testContext(t), create(sealedSecret(t, c.Keys("m1"), "db")))
	must(t, err)
	// step takes the next step on the first of some masters, and passes it to the others.
	step := func(what string, masters ...string) {
		for _, m := range c.Masters() {
			c.Kill(m)
		}
		ca, keys := c.CA(masters[0]), c.Keys(masters[0])
		if what == object.RotateCA {
			must(t, ca.Advance(ca.Stage()))
		} else {
			must(t, keys.Advance(keys.Stage(), object.RotationRequest{KeepOldKeys: true}))
		}
		key, keyErr := ca.KeyPEM()
		ring, ringErr := keys.Export()
		for _, m := range masters[1:] {
			must(t, keyErr, ringErr, c.CA(m).Merge(key), c.Keys(m).Merge(ring))
		}
		for _, m := range c.members {
			c.Restart(m.Name)
		}
	}
	newest := func(what, m string) string {
		if what == object.RotateCA {
			return c.CA(m).Stage().Pin
		}
		keys := c.Keys(m).Describe().Keys
		return keys[len(keys)-1]
	}
	for what, steps := range map[string]int{object.RotateCA: 4, object.RotateKeyring: 3} {
		for cut := range steps {
			for range cut {
				step(what, "m1", "m2", "m3")
				c.Eventually("the holders have followed", func() bool {
					r, err := connect().Rotation(testContext(t), what)
					return err == nil && len(r.Holders) == 0 && len(r.Unreachable) == 0
				})
			}
			ahead := c.members[cut%3].Name
			step(what, ahead)
			want := newest(what, ahead)
			for _, m := range c.members {
				_, err := connect(m.API).Status(testContext(t))
				must(t, err)
			}
			c.finishRotation(t, connect(), what, object.RotationRequest{})
			for _, m := range c.Masters() {
				if got := newest(what, m); got != want {
					t.Fatalf("%s, step %d: %s has the key %s instead of %s", what, cut+1, m, got, want)
				}
			}
		}
	}
	c.finishRotation(t, connect(), object.RotateKeyring, object.RotationRequest{})
	c.checkSecrets(t)
}

func TestRetirementOfTheCAWaits(t *testing.T) {
	c, ctx := Start(t, Options{Nodes: 2, NodeTimeout: 5 * time.Second}), testContext(t)
	admin, kim := c.login(t, "ann")(), c.login(t, "kim")
	lee := c.login(t, "lee")
	token, err := admin.CreateToken(ctx, object.TokenRequest{Role: object.RolePlanner})
	must(t, err)
	byToken := func() error {
		k, err := client.New(client.Config{Addrs: c.Addresses(), Token: token.Token})
		must(t, err)
		defer k.Close()
		_, err = k.Status(ctx)
		return err
	}
	var snapshot bytes.Buffer
	must(t, c.Master(c.Leader()).Save(ctx, &snapshot))
	c.Node("n2").Stop()
	awaitHolders := func(want string) {
		t.Helper()
		c.Eventually("the holders are "+want, func() bool {
			r, err := admin.Rotation(ctx, object.RotateCA)
			var names []string
			for _, h := range r.Holders {
				if !h.Renewing {
					names = append(names, h.Name)
				}
			}
			return err == nil && len(names) == len(r.Holders) && strings.Join(names, " ") == want
		})
	}
	awaitHolders("kim lee n2")

	// No step is taken without all masters.
	follower := c.Follower()
	c.Kill(follower)
	impatient, err := client.New(client.Config{Addrs: []string{c.Address(c.Leader())}, TLS: c.identity.ClientTLS(pki.RoleMaster, ""), Patience: -1})
	must(t, err)
	defer impatient.Close()
	if _, err := impatient.Rotate(ctx, object.RotateCA, object.RotationRequest{Target: 1}); err == nil || c.CA(c.Leader()).Stage().Phase != pki.Stable {
		t.Fatalf("without a master: %v", err)
	}
	c.Restart(follower)

	for range 2 { // a new leader knows the same
		if r, err := admin.Rotate(ctx, object.RotateCA, object.RotationRequest{Target: 1}); err != nil || r.Stage.Phase != object.RotationSwitch {
			t.Fatalf("%+v, %v", r, err)
		}
		_, err = kim().Status(ctx)
		must(t, err)
		awaitHolders("lee n2")
		leader := c.Leader()
		c.Stop(leader)
		c.Restart(leader)
	}
	c.finishRotation(t, admin, object.RotateCA, object.RotationRequest{Force: true})

	// A restore does not bring the old CA back.
	must(t, c.Master(c.Leader()).Restore(ctx, &snapshot))
	_, err = kim().Status(ctx)
	must(t, err, byToken())
	if _, err := lee().Status(ctx); !object.IsCode(err, object.CodeUnauthorized) || !strings.Contains(err.Error(), "CA that has been retired") {
		t.Errorf("a user who missed the rotation: %v", err)
	}

	// The token's pin ends with the next rotation.
	if r, err := admin.Rotation(ctx, object.RotateCA); err != nil || !slices.Equal(r.Tokens, []string{token.ID}) {
		t.Errorf("%+v, %v", r, err)
	}
	c.finishRotation(t, admin, object.RotateCA, object.RotationRequest{Force: true})
	if err := byToken(); !object.IsCode(err, object.CodeUnauthorized) {
		t.Errorf("after two rotations: %v", err)
	}
}

// A writer may have read a secret before a rotation encrypted it again, and commit afterwards.
func TestLateWritesOfOldCiphertexts(t *testing.T) {
	c, ctx := Start(t, Options{Masters: 1}), testContext(t)
	first, late, last := sealedSecret(t, c.Keys("m1"), "first"), sealedSecret(t, c.Keys("m1"), "late"), sealedSecret(t, c.Keys("m1"), "last")
	index, err := c.Propose(ctx, create(first))
	must(t, err)
	c.finishRotation(t, c.Client(), object.RotateKeyring, object.RotationRequest{KeepOldKeys: true})
	_, err = c.Propose(ctx, create(late))
	must(t, err)
	for s := range state.All[*object.Secret](c.Snapshot(), object.KindSecret) {
		if keys := seal.KeysOf(s); keys[0] != c.Keys("m1").Primary() || s.Name == "first" && s.Version != index {
			t.Errorf("%s has the key %s and the version %d", s.Name, keys, s.Version)
		}
	}
	c.finishRotation(t, c.Client(), object.RotateKeyring, object.RotationRequest{})
	_, err = c.Propose(ctx, create(last))
	must(t, err)
	c.checkSecrets(t)
}

// A node of an older release knows only one CA, so it must keep working with the old one until it is upgraded.
func TestOlderNodeKeepsTheOldCA(t *testing.T) {
	c, ctx := Start(t, Options{Masters: 1}), testContext(t)
	transport := &http.Transport{TLSClientConfig: c.Identity("old", object.RoleNode).ClientTLS(pki.RoleMaster, ""), DisableKeepAlives: true}
	post := func(path string, in, out any) {
		t.Helper()
		body, err := json.Marshal(in)
		must(t, err)
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+c.Address("m1")+path, bytes.NewReader(body))
		must(t, err)
		request.Header = http.Header{"Content-Type": {"application/json"}, object.FormatHeader: {"2"}}
		response, err := transport.RoundTrip(request)
		must(t, err)
		defer response.Body.Close()
		if err := json.NewDecoder(response.Body).Decode(out); err != nil || response.StatusCode >= 300 {
			t.Fatalf("%s: %s, %v", path, response.Status, err)
		}
	}
	report := object.Report{Node: "old", Status: &object.NodeStatus{Condition: object.NodeReady, Address: "127.0.0.1:1", CPU: 1000, Memory: 1 << 30, Pods: 10}}
	var answer object.ReportAnswer
	post("/v1/nodes/old/report", report, &answer)

	r, err := c.Client().Rotate(ctx, object.RotateCA, object.RotationRequest{Target: 1})
	must(t, err)
	waits := func(h object.RotationHolder) bool { return h.Name == "old" && strings.Contains(h.Why, "older release") }
	if r.Stage.Phase != object.RotationSwitch || !slices.ContainsFunc(r.Holders, waits) {
		t.Fatalf("the rotation does not wait for the node: %+v", r)
	}
	_, csr, err := pki.NewRequest("old")
	must(t, err)
	var renewed object.Joined
	post("/v1/renew", object.RenewRequest{CSR: string(csr)}, &renewed)
	post("/v1/nodes/old/report", report, &answer)
	if leaf, err := pki.Leaf([]byte(renewed.Certificate)); err != nil || pki.GenerationOf(leaf) != 0 || answer.Trust != 0 {
		t.Errorf("the node has got what it cannot use: %v, %+v", err, answer)
	}
}
