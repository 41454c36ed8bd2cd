package clusters

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/tools/txtar"

	"github.com/berthdev/berth/cmd/internal/e2e"
)

// Docker and its client each have a network namespace. These are connected only to each other.
const (
	dockerMachine = "berth-docker"
	dockerClient  = "berth-docker-client"
	dockerAddress = "192.0.2.1"
)

// dockerDaemon is a dockerd with its own containerd, data, socket, network and mounts.
type dockerDaemon struct {
	commandEnv
	cache   string
	process *exec.Cmd
}

func startDocker(ctx context.Context, t *testing.T, cache string) *dockerDaemon {
	dir := t.TempDir()
	d := &dockerDaemon{cache: cache, commandEnv: commandEnv{dir, []string{
		fmt.Sprintf("PATH=%[1]s/docker/usr/bin:%[1]s/docker/usr/sbin:%s", cache, os.Getenv("PATH")),
		"DOCKER_HOST=unix://" + dir + "/docker.sock", "DOCKER_CONFIG=" + dir + "/client", "DOCKER_BUILDKIT=0", "BERTH_BUILDER=docker",
	}, ctx}}
	for _, name := range []string{dockerMachine, dockerClient} {
		d.must(t, "ip", "netns", "add", name)
		t.Cleanup(func() { commandEnv{}.must(t, "ip", "netns", "delete", name) })
	}
	d.must(t, "ip", "-n", dockerMachine, "link", "add", "eth0", "type", "veth", "peer", "name", "eth0", "netns", dockerClient)
	for name, address := range map[string]string{dockerMachine: dockerAddress, dockerClient: "192.0.2.2"} {
		d.must(t, "ip", "-n", name, "address", "add", address+"/24", "dev", "eth0")
		d.must(t, "ip", "-n", name, "link", "set", "eth0", "up")
		d.must(t, "ip", "-n", name, "link", "set", "lo", "up")
	}
	writeFile(t, dir+"/daemon.json", fmt.Sprintf(`{"data-root": "%[1]s/data", "hosts": ["unix://%[1]s/docker.sock"], "group": "root",
		"deprecated-key-path": "%[1]s/key.json", "dns": ["127.0.0.1"], "exec-opts": ["native.cgroupdriver=cgroupfs"]}`, dir))
	t.Cleanup(func() { d.stop(t) })
	d.start(t)
	return d
}

// start boots Docker with an empty /run, which also hides the machine's containerd from it.
func (d *dockerDaemon) start(t *testing.T) {
	cmd := exec.Command("nsenter", "--net=/run/netns/"+dockerMachine, "unshare", "--mount", "sh", "-c",
		"mount -t tmpfs tmpfs /run && exec dockerd --config-file daemon.json >>log 2>&1")
	cmd.Dir, cmd.Env = d.dir, d.env
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	d.process = cmd
	deadline := time.Now().Add(e2e.Patience)
	for now := range time.Tick(500 * time.Millisecond) {
		if _, err := d.run("docker", "version"); err == nil {
			return
		} else if now.After(deadline) {
			t.Fatalf("dockerd does not answer: %v\n%s", err, d.must(t, "tail", "log"))
		}
	}
}

// stop shuts Docker down with its containers, as the shutdown of a machine does.
func (d *dockerDaemon) stop(t *testing.T) {
	if d.process == nil {
		return
	}
	d.process.Process.Signal(syscall.SIGTERM)
	if err := d.process.Wait(); err != nil {
		t.Errorf("dockerd: %v\n%s", err, d.must(t, "tail", "log"))
	}
	d.process = nil
}

// composeImages returns the names of the images that the projects use.
func composeImages(t *testing.T, projects []composeProject) []string {
	reference := regexp.MustCompile(`localhost/(\w+):1`)
	var names []string
	for _, p := range projects {
		for _, m := range reference.FindAllSubmatch(composeFile(t, p.name+".txtar"), -1) {
			names = append(names, string(m[1]))
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// image gives Docker the image of testdata/compose/images/NAME.txtar, and returns the path of its cached archive. The
// first line of that file lists the Debian packages that are unpacked into the directory root of the build context.
func (d *dockerDaemon) image(t *testing.T, name string) string {
	source, unpack := composeFile(t, "images/"+name+".txtar"), composeFile(t, "unpack.sh")
	archive := filepath.Join(d.cache, fmt.Sprintf("%s-%.6x.tar", name, sha256.Sum256(slices.Concat(source, unpack))))
	if _, err := os.Stat(archive); err == nil {
		d.must(t, "docker", "load", "-i", archive)
		return archive
	}
	t.Logf("building the image %s", name)
	dir, tag := t.TempDir(), "localhost/"+name+":1"
	extractArchive(t, source, dir)
	packages := strings.Fields(string(txtar.Parse(source).Comment))
	commandEnv{}.must(t, append([]string{"testdata/compose/unpack.sh", d.cache + "/packages", dir + "/root"}, packages...)...)
	d.must(t, "docker", "build", "--network", "none", "-t", tag, dir)
	d.must(t, "docker", "save", "-o", archive, tag) // It renames the file into place when it is complete.
	return archive
}

// dockerProject is a project under Docker Compose.
type dockerProject struct {
	daemon *dockerDaemon
	dir    string
}

func (p *dockerProject) here() commandEnv { return commandEnv{p.dir, p.daemon.env, p.daemon.ctx} }

func (p *dockerProject) container(service string) string {
	return filepath.Base(p.dir) + "-" + service + "-1"
}

func (p *dockerProject) start(t *testing.T) { p.here().must(t, "docker-compose", "up", "-d") }

func (p *dockerProject) update(t *testing.T) {
	p.here().must(t, "RELEASE=2", "docker-compose", "up", "-d")
}

// crash does not use docker kill, which suspends the restart policy.
func (p *dockerProject) crash(t *testing.T, service string) {
	pid, _ := strconv.Atoi(p.here().must(t, "docker", "inspect", "-f", "{{.State.Pid}}", p.container(service)))
	if pid <= 0 {
		t.Fatalf("%s does not run under Docker", service)
	}
	if err := syscall.Kill(pid, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
}

func (p *dockerProject) ask(_ *testing.T, r composeRequest, script string) (string, error) {
	switch {
	case r.outside != "":
		return p.here().shell(script, "ip", "netns", "exec", dockerClient, "env", "HOST="+dockerAddress)
	case r.beside != "":
		return p.here().shell(script, "ip", "netns", "exec", dockerMachine)
	}
	return p.here().shell(script, "docker", "exec", p.container(r.in))
}

func (p *dockerProject) describe(t *testing.T) string {
	return p.here().must(t, "sh", "-c", "docker-compose ps -a; docker-compose logs --tail 12 2>&1")
}
