package clusters

import (
	"bytes"
	"crypto/rand"
	"errors"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/node/runtime/registrytest"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"

	"github.com/berthdev/berth/cluster/object"
)

// builder builds the releases of an image of about 16 MB with Buildah, in a store of its own.
type builder struct {
	t   *testing.T
	dir string
}

func newBuilder(c *realCluster) builder {
	b := builder{c.t, c.t.TempDir()}
	program, err := os.ReadFile(c.build("", "./cmd/internal/e2e/clusters/testdata/echo"))
	if err != nil {
		c.t.Fatal(err)
	}
	writeFile(c.t, b.dir+"/src/base/echo", string(program))
	writeFile(c.t, b.dir+"/src/Dockerfile", "FROM scratch\nCOPY --chmod=755 base /\nCOPY version /files/\nVOLUME /data\nENTRYPOINT [\"/echo\", \"serve\"]\n")
	noise := make([]byte, 10e6)
	_, _ = rand.Read(noise) // it never fails
	writeFile(b.t, b.dir+"/src/base/noise", string(noise))
	return b
}

// build returns a Docker archive of localhost/web:1 that serves a version.
func (b builder) build(version string) []byte {
	writeFile(b.t, b.dir+"/src/version", version)
	b.run("build", "--layers", "--pull-never", "--isolation", "chroot", "-t", "web", b.dir+"/src")
	return b.save("docker-archive", "localhost/web:1")
}

func (b builder) save(format, tag string) []byte {
	file := filepath.Join(b.t.TempDir(), "image.tar")
	b.run("push", "web", format+":"+file+":"+tag)
	archive, err := os.ReadFile(file)
	if err != nil {
		b.t.Fatal(err)
	}
	return archive
}

func (b builder) run(args ...string) {
	b.t.Helper()
	cmd := exec.CommandContext(b.t.Context(), "buildah", append([]string{"--root", b.dir + "/root", "--runroot", b.dir + "/run", "--storage-driver", "vfs"}, args...)...)
	if out, err := cmd.CombinedOutput(); err != nil {
		b.t.Fatalf("buildah %v: %v\n%s", args, err, out)
	}
}

// pipe imports an archive from standard input, which has to end with an exit code and print a text. It returns how many
// bytes the client has sent to the master, including TLS.
func (c *realCluster) pipe(archive []byte, code int, text string, args ...string) int64 {
	c.t.Helper()
	master := strings.TrimSpace(c.must(0, "master", "list", "--jq", ".. | .api? // empty").stdout)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		c.t.Fatal(err)
	}
	var sent atomic.Int64
	var relays sync.WaitGroup
	relays.Go(func() {
		for in, err := l.Accept(); err == nil; in, err = l.Accept() {
			relays.Go(func() {
				defer in.Close()
				if out, err := net.Dial("tcp", master); err == nil {
					defer out.Close()
					relays.Go(func() { _, _ = io.Copy(in, out) })
					n, _ := io.Copy(out, in)
					sent.Add(n)
				}
			})
		}
	})
	cmd := exec.CommandContext(c.t.Context(), c.bin, append([]string{"--address", l.Addr().String(), "image", "import", "-"}, args...)...)
	cmd.Env, cmd.Stdin = c.env, bytes.NewReader(archive)
	out, err := cmd.CombinedOutput()
	l.Close()
	relays.Wait()
	if cmd.ProcessState.ExitCode() != code || !says(string(out), text) {
		c.t.Fatalf("the import should end with %d and %q, but: %v\n%s%s", code, text, err, out, c.logs())
	}
	return sent.Load()
}

// says reports whether an output has a text, wherever its lines are wrapped.
func says(output, text string) bool {
	return strings.Contains(strings.Join(strings.Fields(output), " "), text)
}

// prints runs a command that has to end with an exit code and print a text.
func (c *realCluster) prints(code int, text string, args ...string) {
	c.t.Helper()
	if out := c.must(code, args...); !says(out.stdout+out.stderr, text) {
		c.t.Fatalf("berth %v does not print %q:\n%s%s", args, text, out.stdout, out.stderr)
	}
}

// servesFile waits until a pod of a namespace, on a node if that is given, serves a version.
func (c *realCluster) servesFile(namespace, node, version string) {
	c.t.Helper()
	c.eventually(namespace+" serves "+version, func() (seen string, done bool) {
		for _, p := range get[object.Pod](c, "pods", "-n", namespace) {
			if seen += p.Status.Message; !p.Status.Ready || node != "" && p.Spec.Node != node {
				continue
			}
			if r, err := (&http.Client{Timeout: 5 * time.Second}).Get("http://" + p.Status.Address + ":7080/files/version"); err == nil {
				body, _ := io.ReadAll(r.Body)
				r.Body.Close()
				seen, done = seen+string(body), done || string(body) == version
			}
		}
		return seen, done
	})
}

// blobFile returns where containerd on a node stores a blob.
func (c *realCluster) blobFile(node, digest string) string {
	stores, _ := filepath.Glob(filepath.Join(c.dir, node, "containers/*/io.containerd.content.v1.content"))
	if len(stores) != 1 {
		c.t.Fatalf("node %s has the content stores %v", node, stores)
	}
	return filepath.Join(stores[0], "blobs", strings.Replace(digest, ":", "/", 1))
}

// TestImportedImagesDrill follows a team that releases without a registry, while nodes join, fail and damage their copies.
//
//tier:drill 50s
func TestImportedImagesDrill(t *testing.T) {
	if _, err := exec.LookPath("buildah"); err != nil {
		t.Skip("needs buildah")
	}
	shareMachine(t)
	e2e.DependOn(t, "testdata/imports")
	c := startReal(t, "bim", "10.233.101.0/24", "10.150.0.0/16", "--services", "10.151.0.0/16", "--masters", "1", "--nodes", "3")
	c.must(0, "-C", "testdata/imports/admin", "apply", "--auto-approve")
	kim := "--token=" + strings.TrimSpace(c.must(0, "token", "create", "--name", "kim", "--jq", ".token").stdout)
	team := func(args ...string) []string {
		return append([]string{kim, "-C", "testdata/imports/app"}, args...)
	}
	other := func(args ...string) []string {
		return append(team(args...)[1:], "--stack=other", "--var=namespace=other")
	}
	tagged := func() (newest object.ImageRecordSpec) {
		for _, r := range get[object.ImageRecord](c, "image_records", kim) {
			if r.Spec.Namespace == "shop" && len(r.Spec.Import.Tags) > 0 {
				newest = r.Spec
			}
		}
		return newest
	}
	b := newBuilder(c)

	t.Log("A team releases twice under one tag.")
	one := b.build("one")
	c.pipe(one, 1, "add -n NAMESPACE", kim)
	c.pipe(one, 1, "may not", kim, "-n", "other")
	whole := c.pipe(one, 0, "n3: localhost/web:1", kim, "-n", "shop")
	first := tagged()
	c.prints(0, "declares VOLUME /data", team("apply", "--auto-approve")...)
	c.servesFile("shop", "", "one")
	two := b.build("two")
	edit := c.pipe(two, 0, "Uploaded", kim, "-n", "shop")
	if t.Logf("an archive of %d bytes took %d, and the edit %d", len(one), whole, edit); whole < 10e6 || edit >= 100e3 {
		t.Error("the edit should take less than 100 kB")
	}
	c.prints(2, "rolls 1 pod", team("plan", "--detailed-exitcode")...)
	c.must(0, team("apply", "--auto-approve")...)
	c.servesFile("shop", "", "two")

	t.Log("Failed imports change nothing.")
	damaged := slices.Clone(one)
	damaged[len(one)/2] ^= 1
	c.pipe(damaged, 1, "is damaged", kim, "-n", "shop")
	c.pipe(one[:len(one)/2], 1, "ends too early", kim, "-n", "shop")
	compressed := b.save("oci-archive", "localhost/base:1")
	if sent := c.pipe(compressed, 1, "its storage quota is 24Mi", kim, "-n", "shop"); sent >= 100e3 {
		t.Errorf("the quota refused the import after %d bytes", sent)
	}
	c.must(0, team("plan", "--detailed-exitcode")...)

	t.Log("The team defines the tag neither for others nor for pods that reach their nodes.")
	c.prints(0, "Images not pinned: localhost/web:1", other("plan")...)
	byDigest := "--var=image=localhost/web@" + tagged().Digest
	c.prints(0, "Image belongs to another namespace", other("plan", byDigest)...)
	c.prints(4, "namespace other has to get it itself", other("apply", "--auto-approve", "--var=pull=never", byDigest)...)
	c.pipe(one, 0, "Uploaded", "-n", "other")
	c.prints(0, "Images not pinned: localhost/web:1", other("plan", "--var=host_pid=true")...)
	c.must(0, "image", "remove", "-n", "other", "--unused")

	t.Log("A node that joins later refuses damaged blobs, and runs the image after another import.")
	c.pipe(compressed, 0, "n1: localhost/base:1")
	c.must(0, c.dev("up", "--nodes", "4")...)
	blobs := tagged().Import.Blobs
	for _, node := range []string{"n1", "n2", "n3"} {
		c.must(0, "node", "cordon", node)
		last := blobs[len(blobs)-1]
		writeFile(t, c.blobFile(node, last.Digest), strings.Repeat("x", int(last.Size)))
	}
	c.must(0, kim, "rollout", "restart", "-n", "shop", "web")
	c.eventually("the pod says what is wrong", func() (string, bool) {
		out := c.must(0, "get", "pods", "-n", "shop", "--json").stdout
		return out, says(out, "no node can deliver blob")
	})
	c.eventually("the holders report the damage", func() (string, bool) {
		out := c.must(0, "get", "events").stdout
		return out, says(out, "the disk has damaged blob")
	})
	c.pipe(two, 0, "Uploaded", kim, "-n", "shop")
	c.servesFile("shop", "n4", "two")

	t.Log("A Docker archive has one digest, although only some nodes have its layers in compressed form.")
	c.pipe(b.build("three"), 0, "n4: localhost/web:1")
	digests := strings.Fields(c.must(0, "image", "list", "--jq", `.[].images[] | select(.name == "localhost/web:1") | .digest`).stdout)
	if len(digests) != 4 || slices.Min(digests) != slices.Max(digests) {
		t.Errorf("the nodes have the digests %v", digests)
	}

	t.Log("A rollback finds the former image without one of its nodes, whose copy is replaced.")
	c.must(0, kim, "rollout", "status", "-n", "shop", "web")
	c.must(0, c.dev("stop", "n1", "--kill")...)
	c.must(0, "node", "remove", "n1", "--force")
	c.must(0, team("rollback", "1", "--auto-approve")...)
	c.servesFile("shop", "n4", "one")
	c.eventually("every image has three copies", func() (string, bool) {
		out := c.must(0, "get", "image_records").stdout
		return out, strings.Count(out, "n2,n3,n4") == 4
	})
	c.prints(1, "uses the image", kim, "image", "remove", "-n", "shop", "localhost/web@"+first.Digest)
	c.must(0, kim, "image", "remove", "-n", "shop", "localhost/web:1")
	if _, err := os.Stat(c.blobFile("n2", blobs[0].Digest)); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the removed image is still on the disk: %v", err)
	}

	plansReadConfigurations(c, other)

	t.Log("A plan names an image without a copy.")
	for _, node := range []string{"n2", "n3", "n4"} {
		c.must(0, "node", "remove", node, "--force")
	}
	if out := c.run(team("plan", "--pin-images=off")...); !says(out.stderr, "no remaining node has localhost/web:1@"+first.Digest) {
		t.Errorf("the plan says:\n%s%s", out.stdout, out.stderr)
	}
}

// plansReadConfigurations plans images of a registry that have a VOLUME and different platforms.
func plansReadConfigurations(c *realCluster, stack func(...string) []string) {
	registry := registrytest.Start(c.t)
	image, err := mutate.Config(registrytest.Image(c.t, 100), v1.Config{Volumes: map[string]struct{}{"/var/lib/db": {}}})
	if err != nil {
		c.t.Fatal(err)
	}
	variant := func(arch string) mutate.IndexAddendum {
		return mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: &v1.Platform{OS: "linux", Architecture: arch}}}
	}
	plan := func(ref string) []string { return stack("plan", "--pin-images=auto", "--var=image="+ref) }
	foreign := mutate.AppendManifests(empty.Index, variant("s390x"))
	c.prints(0, "declares VOLUME /var/lib/db", plan(registry.Push(c.t, "db:single", image))...)
	c.prints(0, "declares VOLUME /var/lib/db", plan(registry.Push(c.t, "db:both", mutate.AppendManifests(foreign, variant(runtime.GOARCH))))...)
	c.prints(6, "of another platform than the image (linux/s390x)", plan(registry.Push(c.t, "db:foreign", foreign))...)
}
