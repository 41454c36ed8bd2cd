package clusters

import (
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/registrytest"
)

// probed gives a container a readiness probe, without which an apply watches it for ten seconds.
const probed = `
      readiness {
        period  = "1s"
        timeout = "20s"
        failure = 100
        exec { command = ["/program", "say"] }
      }
`

const registryStack = `
berth { stack = "web" }
variable "private" {}
variable "public" {}
variable "password" { default = "one" }

namespace "team" {}

secret "registry" {
  data = { registry = var.private, username = "ci", password = var.password }
}

deployment "web" {
  pod {
    labels           = { app = "web" }
    registry_secrets = [secret.registry.name]
    container "web" {
      image = "${var.private}/web:1"` + probed + `    }
    container "log" {
      image = "${var.public}/log:1"` + probed + `    }
  }
}
`

// declarePod writes a stack with one pod, and returns the arguments that apply it.
func (c *realCluster) declarePod(name, settings, container string, more ...string) []string {
	dir := c.t.TempDir()
	writeFile(c.t, filepath.Join(dir, "main.hcl"), fmt.Sprintf("berth { stack = %q }\npod %[1]q {\n%s\ncontainer \"main\" {\n%s\n}\n}\n", name, settings, container))
	return append([]string{"-C", dir, "apply", "--auto-approve", "--on-failure", "pause"}, more...)
}

// awaitOutput waits until the output of a command matches a pattern.
func (c *realCluster) awaitOutput(pattern string, args ...string) {
	c.t.Helper()
	c.eventually(fmt.Sprintf("berth %v prints %s", args, pattern), func() (string, bool) {
		out := c.run(args...)
		return out.stdout + out.stderr, regexp.MustCompile(pattern).MatchString(out.stdout)
	})
}

// installScript replaces a program as a package manager does.
func installScript(t *testing.T, path, script string) {
	t.Helper()
	writeFile(t, path+".new", "#!/bin/sh\n"+script+"\n")
	if err := errors.Join(os.Chmod(path+".new", 0o755), os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

// TestRegistriesAndContainerdDrill runs a node whose registries fail in several ways, and whose containerd is replaced.
//
//tier:drill 40s
func TestRegistriesAndContainerdDrill(t *testing.T) {
	needContainers(t)
	private, public := registrytest.Start(t), registrytest.Start(t)
	tools := t.TempDir()
	machinePath := os.Getenv("PATH")
	// As with some real releases, a shim does not work with the daemon of another one.
	installRelease := func(daemon, shim string) {
		for name, prefix := range map[string]string{
			"containerd":              "export RELEASE=" + daemon,
			"containerd-shim-runc-v2": `[ "$RELEASE" = ` + shim + ` ] || { echo "unknown protocol" >&2; exit 1; }`,
		} {
			installScript(t, filepath.Join(tools, name), fmt.Sprintf("%s\nexec \"$(PATH=%q command -v %s)\" \"$@\"", prefix, machinePath, name))
		}
	}
	installRelease("1", "1")
	t.Setenv("PATH", tools+":"+machinePath)
	t.Setenv("BERTH_REGISTRY_AUTH", filepath.Join(tools, "auth.json"))
	c := startReal(t, "brg", "10.230.11.0/24", "10.142.0.0/16", "--services", "10.143.0.0/16", "--masters", "1", "--nodes", "1", "--insecure", private.Host+","+public.Host)
	program := registrytest.Program(t, c.build("", "./node/runtime/runtimetest/program"))
	push := func(to *registrytest.Registry, tag string) string {
		return fmt.Sprintf("image = %q", to.Push(t, tag, registrytest.Image(t, 200_000, program)))
	}
	web, log := push(private, "web:1"), push(public, "log:1")
	stack := t.TempDir()
	writeFile(t, filepath.Join(stack, "main.hcl"), registryStack)
	apply := []string{"-C", stack, "apply", "--auto-approve", "--var", "private=" + private.Host, "--var", "public=" + public.Host}
	step := func(name string, f func(t *testing.T)) {
		passed := t.Run(name, func(t *testing.T) { c.t = t; f(t) })
		if c.t = t; !passed {
			t.FailNow()
		}
	}

	step("a password goes to one registry", func(t *testing.T) {
		private.Set(registrytest.Faults{Password: "one"})
		public.Set(registrytest.Faults{Tokens: true})
		c.must(0, apply...)
		if asked := public.Requests("/token"); len(asked) == 0 || slices.ContainsFunc(asked, func(r registrytest.Request) bool { return r.Password != "" }) {
			t.Errorf("the public registry got %v", asked)
		}
	})

	step("a waiting pod gets a new password, and no pod restarts", func(t *testing.T) {
		private.Set(registrytest.Faults{Password: "two"})
		c.must(0, c.declarePod("late", `registry_secret = "registry"`, push(private, "late:1"), "--detach")...)
		c.awaitOutput("refuses access", "why", "late")
		before := containers(get[object.Pod](c, "pods", "-l", "app=web"))
		c.must(0, append(apply, "--var", "password=two")...)
		if after := containers(get[object.Pod](c, "pods", "-l", "app=web")); len(before) != 2 || !maps.Equal(before, after) {
			t.Errorf("the containers were %v, and are %v", before, after)
		}
		c.awaitOutput(`1/1`, "get", "pod", "late")
	})

	step("another namespace needs a login, such as that of the node", func(t *testing.T) {
		c.must(0, c.declarePod("other", `namespace = "team"`, web, "--detach")...)
		c.awaitOutput("refuses access", "why", "-n", "team", "other")
		writeFile(t, filepath.Join(tools, "auth.json"), fmt.Sprintf(`{"credHelpers": {%q: "test"}}`, private.Host))
		c.awaitOutput("docker-credential-test is not installed", "why", "-n", "team", "other")
		installScript(t, filepath.Join(tools, "docker-credential-test"), `echo '{"Username": "node", "Secret": "two"}'`)
		c.awaitOutput(`1/1`, "get", "pod", "-n", "team", "other")
	})

	step("a team defines no tag for an administrator", func(t *testing.T) {
		// run starts a pod, and returns the digest that containerd runs.
		run := func(namespace, name, container string, flags ...string) string {
			c.must(0, c.declarePod(name, fmt.Sprintf("namespace = %q", namespace), container+probed, flags...)...)
			pods := get[object.Pod](c, "pods", "-n", namespace)
			pod := pods[slices.IndexFunc(pods, func(p object.Pod) bool { return p.Name == name })]
			_, digest, _ := strings.Cut(pod.Status.Containers[0].Image, "@")
			return digest
		}
		proxy := push(public, "proxy:1")
		run("team", "outdated", proxy, "--pin-images=auto")
		image := registrytest.Image(t, 100, program)
		tag := public.Push(t, "proxy:1", image)
		current, _ := image.Digest()

		digests := filepath.Join(t.TempDir(), "images.json")
		writeFile(t, digests, fmt.Sprintf(`{"images": {%q: %q}}`, tag, run("team", "own", push(public, "team:1"))))
		c.must(0, c.declarePod("mislabeled", `namespace = "team"`, proxy, "--images", digests, "--detach")...)
		c.awaitOutput("not found in its registry", "why", "-n", "team", "mislabeled")

		archive := filepath.Join(t.TempDir(), "proxy.tar")
		c.must(0, "image", "pack", c.build("", "./node/runtime/runtimetest/program"), "--tag", public.Host+"/proxy:own", "--out", archive)
		imported := regexp.MustCompile(`sha256:\w{64}`).FindString(c.must(0, "image", "import", "-n", "team", archive, "--json").stdout)
		writeFile(t, digests, fmt.Sprintf(`{"images": {%q: %q}}`, tag, imported))
		c.must(0, c.declarePod("imported", `namespace = "team"`, proxy, "--images", digests, "--detach")...)
		c.awaitOutput(`1/1`, "get", "pod", "-n", "team", "imported")
		c.must(0, c.declarePod("privileged", `namespace = "team"`, proxy+"\nprivileged = true", "--images", digests, "--detach")...)
		c.awaitOutput("not found in its registry", "why", "-n", "team", "privileged")

		for _, mode := range []string{"cluster", "auto"} {
			if got := run("default", "proxy-"+mode, proxy+"\nprivileged = true", "--pin-images", mode); got != current.String() {
				t.Errorf("with --pin-images %s, the pod runs %s instead of %s", mode, got, current)
			}
		}
		public.Set(registrytest.Faults{Down: true})
		if got := run("team", "offline", proxy, "--pin-images=auto"); got != imported {
			t.Errorf("without the registry, the team's pod runs %s instead of %s", got, imported)
		}
	})

	step("downloads show progress and block no restart", func(t *testing.T) {
		private.Set(registrytest.Faults{Down: true})
		public.Set(registrytest.Faults{StallAfter: 100_000})
		for i := range 3 {
			name := fmt.Sprint("slow-", i)
			c.must(0, c.declarePod(name, "", push(public, name+":1"), "--detach")...)
		}
		printed, err := os.Create(filepath.Join(t.TempDir(), "apply"))
		if err != nil {
			t.Fatal(err)
		}
		defer printed.Close()
		following := exec.CommandContext(t.Context(), c.bin, c.declarePod("slow", "", push(public, "slow:1")+probed)...)
		following.Env, following.Stdout, following.Stderr = c.env, printed, printed
		if err := following.Start(); err != nil {
			t.Fatal(err)
		}
		c.eventually("the apply shows the download", func() (string, bool) {
			text, _ := os.ReadFile(printed.Name())
			return string(text), regexp.MustCompile(`downloading \S+/slow:1: [1-9]\d% of`).Match(text)
		})
		c.awaitOutput(`starting \(image \d+%\): downloading `, "why", "slow")

		c.must(0, c.declarePod("crashing", `registry_secret = "registry"`, fmt.Sprintf("image = \"%s/late:1\"\nargs = [\"exit\", \"1\"]", private.Host), "--detach")...)
		c.awaitOutput(`"restarts": [1-9]`, "get", "pod", "crashing", "--json")
		c.awaitOutput(`downloading `, "why", "slow-0")
		public.Set(registrytest.Faults{})
		if err := following.Wait(); err != nil {
			t.Fatal(err)
		}
	})

	step("a broken pod leaves the node ready", func(t *testing.T) {
		c.must(0, c.declarePod("broken", "", log+"\ncommand = [\"/missing\"]", "--detach")...)
		c.awaitOutput("container main cannot be started", "why", "broken")
		if events := c.must(0, "describe", "node/n1").stdout; strings.Contains(events, "test container") {
			t.Error(events)
		}
	})

	step("the node follows an upgrade of containerd", func(t *testing.T) {
		running := func() map[string]string {
			return containers(slices.DeleteFunc(get[object.Pod](c, "pods"), func(p object.Pod) bool { return p.Owner.IsZero() || !p.Status.Ready }))
		}
		before := running()
		installRelease("1", "2")
		c.awaitOutput(`(?s)not_ready.*unknown protocol`, "get", "node", "n1", "--json")
		c.awaitOutput(`node n1 cannot start containers`, "why", "broken")
		fresh := c.declarePod("fresh", "", log, "--detach")
		c.awaitOutput("1 node not ready", "-C", fresh[1], "plan")

		installRelease("2", "2")
		c.awaitOutput(`"condition": "ready"`, "get", "node", "n1", "--json")
		c.must(0, fresh...)
		c.awaitOutput(`1/1`, "get", "pod", "fresh")
		if after := running(); len(before) != 2 || !maps.Equal(before, after) {
			t.Errorf("the containers were %v, and are %v", before, after)
		}
		c.must(0, "exec", "late", "--", "/program", "say", "alive")
	})
}
