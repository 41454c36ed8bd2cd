package simulation

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/v1/random"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

const keepsImages = "every pod gets its image, although the registry and the builder no longer have it"

const keptStack = `berth { stack = "a" }
deployment "built" {
  namespace = "shop"
  pod {
    container "main" { image = %q }
  }
}
deployment "pulled" {
  namespace = "shop"
  pod {
    container "main" { image = "app:1" }
  }
}
`

const (
	buildKiB      = 16
	buildsInQuota = 60 // a stack retains 50 revisions
)

// TestImagesAreKept runs the leader's work on images during random releases and failures. The registry deletes its image
// after the first pull, each build is uploaded once, and the nodes delete every image that the masters do not ask for.
//
//tier:long
func TestImagesAreKept(t *testing.T) {
	releases := buildsInQuota + 1
	if testing.Short() {
		releases = 8
	}
	for seed := range seeds.Each(t, 1) {
		today := time.Now()
		synctest.Test(t, func(t *testing.T) {
			time.Sleep(time.Until(today)) // for the certificates
			s := newImageStores(t, newDice(seed, 0, 1))
			s.release()
			s.settle()
			s.dropped = true
			for s.builds < releases && s.failure == nil {
				oneOf(s.dice, s.release, s.failRelease, s.rollBack, s.restoreSnapshot, s.loseDisk)()
				s.settle()
			}
			if s.failure != nil {
				t.Fatalf("seed %d:\n%s", seed, s.report())
			}
		})
	}
}

// imageStores adds the stores of images to the machines of a world.
type imageStores struct {
	script
	t       *testing.T
	builds  int
	dropped bool // the registry has deleted its image

	mu     sync.Mutex                 // the leader's loops and the agents write concurrently
	newest string                     // the digest of the last upload, which is too young to be collected
	images map[string]map[string]bool // by node and digest: whether it is a copy that other nodes can read
}

func newImageStores(t *testing.T, d dice) *imageStores {
	m := newMasters(t)
	s := &imageStores{t: t, images: map[string]map[string]bool{}}
	s.actor = actor{world: newWorld(m, 1<<16, d), dice: d, waits: true}
	s.down = map[string]bool{}
	agents := map[string]pipeListener{}
	for _, name := range nodeNames {
		s.images[name] = map[string]bool{}
		s.reportImages(name)
		agents[name+":1"] = s.startAgent(name)
	}
	m.server.Cluster = serialMasters{m, &s.mu}
	m.server.Dial = func(_ context.Context, _, address string) (net.Conn, error) {
		client, server := net.Pipe()
		agents[address] <- server
		return client, nil
	}
	shop := &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "shop"}}
	shop.Spec.Quota = &object.Quota{Storage: buildsInQuota * buildKiB << 10}
	var c object.Changeset
	c.Create(shop)
	s.require("the cluster starts", s.write(c))
	return s
}

func (s *imageStores) run(line string) {
	words := strings.Fields(line)
	s.require(line, s.do(words[0], words[1:]))
}

func (s *imageStores) nextBuild() string {
	return fmt.Sprintf("%s/app:src-%d", object.BuiltImageHost, s.builds+1)
}

// release uploads a new build and applies it.
func (s *imageStores) release() {
	ref := s.nextBuild()
	s.builds++
	image, err := random.Image(buildKiB<<10, 1, random.WithSource(rand.NewSource(int64(s.builds))))
	s.require("an image is built", err)
	tag, err := name.NewTag(ref)
	var archive bytes.Buffer
	s.require("an image is built", errors.Join(err, tarball.Write(tag, image, &archive)))
	_, err = s.masters.call(http.MethodPost, "/v1/images?namespace=shop", "application/x-tar", archive.Bytes())
	s.require("releases do not fill the quota", err)
	s.settle()
	text := fmt.Sprintf(keptStack, ref)
	s.require("a build can be released", s.apply(s.planFiles("apply "+ref, "a", files{"main.hcl": text}, "revert")))
}

func (s *imageStores) failRelease() {
	s.down[s.nextBuild()] = true
	s.release()
	s.run("is apply reverted")
}

// rollBack returns to the oldest healthy revision that is retained.
func (s *imageStores) rollBack() {
	s.release()
	s.settle()
	oldest := math.MaxInt
	for rev := range state.All[*object.Revision](s.state(), object.KindRevision) {
		if rev.Status.Phase == object.RevisionHealthy {
			oldest = min(oldest, rev.Spec.Number)
		}
	}
	s.run(fmt.Sprint("rollback a ", oldest))
}

func (s *imageStores) restoreSnapshot() {
	s.run("snapshot")
	s.release()
	s.settle()
	s.run("restore a")
}

// loseDisk loses the node of a pod, which returns without images.
func (s *imageStores) loseDisk() {
	workload := oneOf(s.dice, "built", "pulled")
	for _, p := range s.processesOf(func(r object.Ref) bool { return r.Name == workload }) {
		s.nodes[slices.Index(nodeNames, p.Spec.Node)].disconnect(s.now, false)
		s.logf("node %s loses its disk", p.Spec.Node)
		s.atRest = false
		clear(s.images[p.Spec.Node])
		s.run("wait 10m")
		s.settle()
		s.run("return " + p.Spec.Node)
		s.run("rest")
	}
}

// settle gives the running pods their images, lets the nodes collect garbage, and runs the leader's work on images.
func (s *imageStores) settle() {
	for _, m := range s.nodes {
		if m.isSilent() {
			continue
		}
		var needed object.NeededImages
		s.require(keepsImages, s.ask(m.name, "/v1/images/needed", &needed))
		for p := range s.state().PodsOn(m.name) {
			if t := s.state().Template(p); !p.Terminal() && !p.Spec.Stop {
				s.require(keepsImages, s.pull(m.name, t.Pinned(mainImage(t))))
			}
		}
		all := strings.Join(needed.Images, " ")
		maps.DeleteFunc(s.images[m.name], func(digest string, _ bool) bool { return digest != s.newest && !strings.Contains(all, digest) })
		s.reportImages(m.name)
	}
	ctx, cancel := context.WithTimeout(s.t.Context(), 2500*time.Millisecond)
	defer cancel()
	s.masters.server.KeepImages(ctx)
}

// ask sends a request of a node to the masters.
func (s *imageStores) ask(node, path string, out any) error {
	answer, err := s.masters.callAs(s.masters.nodes[node], http.MethodGet, path, "application/json", nil)
	if err != nil {
		return fmt.Errorf("node %s: %s: %w", node, path, err)
	}
	return json.Unmarshal(answer.Body.Bytes(), out)
}

// pull gets an image onto a node, as its agent would.
func (s *imageStores) pull(node, image string) error {
	_, digest, _ := strings.Cut(image, "@")
	if _, present := s.images[node][digest]; present {
		return nil
	}
	if !s.dropped && !object.IsBuiltImage(image) {
		s.images[node][digest] = false
		return nil
	}
	var c object.ImageCopy
	if err := s.ask(node, "/v1/images/source?namespace=shop&image="+url.QueryEscape(image), &c); err != nil {
		return err
	}
	return s.storeCopy(node, c)
}

func (s *imageStores) storeCopy(node string, c object.ImageCopy) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	digest := c.Image.Digest
	_, present := s.images[node][digest]
	delivered := slices.ContainsFunc(c.Peers, func(p object.ImagePeer) bool { return s.images[p.Node][digest] })
	if len(c.Sent) > 0 {
		s.newest = digest
	} else if !present && !delivered {
		return fmt.Errorf("none of %v has %s", c.Peers, digest)
	}
	s.images[node][digest] = true
	s.reportImages(node)
	return nil
}

func (s *imageStores) reportImages(node string) {
	n, _ := state.Find[*object.Node](s.state(), object.Ref{Kind: object.KindNode, Name: node})
	status := n.Status
	status.Address, status.Images, status.Attributes = node+":1", nil, maps.Clone(status.Attributes)
	status.Attributes["containerd"] = "2"
	for _, digest := range slices.Sorted(maps.Keys(s.images[node])) {
		status.Images = append(status.Images, object.PresentImage(digest))
	}
	c := object.Changeset{Author: "node/" + node}
	c.SetStatus(n, &status)
	s.require("a node can report", s.write(c))
}

// startAgent serves a node's routes for images until the test ends.
func (s *imageStores) startAgent(node string) pipeListener {
	routes := http.NewServeMux()
	routes.HandleFunc("GET /v1/images", func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "{}") })
	routes.HandleFunc("GET /v1/images/pulled", func(w http.ResponseWriter, r *http.Request) {
		repository, digest, _ := strings.Cut(r.FormValue("image"), "@")
		json.NewEncoder(w).Encode(object.ImageRecordSpec{Namespace: "shop", Digest: digest, Import: &object.ImageImport{Repository: repository}})
	})
	routes.HandleFunc("POST /v1/imports", func(w http.ResponseWriter, r *http.Request) {
		var c object.ImageCopy
		err := json.NewDecoder(r.Body).Decode(&c)
		io.Copy(io.Discard, r.Body)
		if err != nil || s.storeCopy(node, c) != nil {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, "{}")
	})
	ca := s.masters.server.CA
	key, csr, _ := pki.NewRequest(node)
	request, _ := pki.ParseRequest(csr)
	chain, _ := ca.Issue(request, node, pki.RoleNode)
	identity, err := pki.NewIdentity(chain, key, ca.CertPEM())
	if err != nil {
		s.t.Fatal(err)
	}
	listener, server := make(pipeListener), &http.Server{Handler: routes, TLSConfig: identity.ServerTLS()}
	go server.ServeTLS(listener, "", "")
	s.t.Cleanup(func() {
		server.Close()
		time.Sleep(time.Minute) // TLS waits for the other end of a pipe
	})
	return listener
}

// serialMasters lets several goroutines write to a world.
type serialMasters struct {
	*masters
	mu *sync.Mutex
}

func (m serialMasters) Propose(ctx context.Context, c object.Changeset) (uint64, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.masters.Propose(ctx, c)
}

// pipeListener accepts the connections that are sent to it.
type pipeListener chan net.Conn

func (l pipeListener) Accept() (net.Conn, error) {
	if c, open := <-l; open {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (l pipeListener) Close() error   { close(l); return nil }
func (l pipeListener) Addr() net.Addr { return &net.TCPAddr{} }
