package clusters

import (
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

const processStack = `
variable "release" { default = "1" }
variable "notes" {}

deployment "mail" {
  update {
    surge          = 0
    unavailable    = 1
    min_ready_time = "1s"
  }

  pod {
    hostname  = "mail.example"
    groups    = [1000]
    sysctls   = { "net.core.somaxconn" = "1234" }
    share_pid = true

    container "server" {
      image       = "t/busybox:1"
      command     = ["/bin/busybox", "sleep", "3601"]
      env         = { RELEASE = var.release, NODE = self.node_address }
      reap        = true
      before_stop = ["/bin/busybox", "sh", "-c", "echo drained $RELEASE >/notes/stop"]
      devices     = ["/dev/full:/dev/zigbee"]

      resources {
        devices = { gpu = 1 }
        limits {
          open_files    = 3000
          locked_memory = "32Ki"
        }
      }

      port "one" {
        port      = 80
        host_port = 8081
      }
      port "two" {
        port      = 80
        host_port = 8082
      }

      mount "notes" { path = "/notes" }
    }

    container "other" {
      image       = "t/busybox:1"
      command     = ["/bin/busybox", "sleep", "3602"]
      before_stop = ["/bin/busybox", "false"]
    }

    volume "notes" { host_path = var.notes }
  }
}
`

const processCDI = `cdiVersion: 0.5.0
kind: vendor.example/gpu
devices:
- {name: "0", containerEdits: {env: [GPU=0], deviceNodes: [{path: /dev/gpu, hostPath: /dev/full}]}}
- {name: "1", containerEdits: {env: [GPU=1], deviceNodes: [{path: /dev/gpu, hostPath: /dev/full}]}}
`

// TestProcessesAndDevicesDrill runs a pod with the settings that Compose files and manifests give their processes.
//
//tier:drill 20s
func TestProcessesAndDevicesDrill(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	cdi, stack, notes := t.TempDir(), t.TempDir(), t.TempDir()
	t.Setenv("BERTH_CDI_DIR", cdi)
	writeFile(t, filepath.Join(cdi, "gpu.yaml"), processCDI)
	writeFile(t, filepath.Join(stack, "main.hcl"), processStack)
	c := startReal(t, "bpr", "10.233.54.0/24", "10.174.0.0/16", "--services", "10.175.0.0/16", "--masters", "1", "--nodes", "1")
	c.debian("t/busybox:1", "busybox")
	apply := func(code int, release string) output {
		return c.must(code, "-C", stack, "apply", "-auto-approve", "-var", "notes="+notes, "-var", "release="+release)
	}
	inside := func(pod, script string) string {
		out := c.must(0, "exec", pod, "-c", "server", "--", "/bin/busybox", "sh", "-c", script)
		return strings.Join(strings.Fields(out.stdout), " ")
	}
	apply(0, "1")
	mail, node := get[object.Pod](c, "pods")[0], get[object.Node](c, "nodes")[0]
	address, _, _ := strings.Cut(node.Status.Address, ":")
	for script, want := range map[string]string{
		"echo $HOSTNAME; hostname -f; hostname -i":        "mail.example mail.example " + mail.Status.Address,
		"id -G; cat /proc/sys/net/core/somaxconn":         "0 1000 1234",
		"ulimit -n; ulimit -l; echo $NODE":                "3000 32 " + address,
		"echo $GPU; stat -c %t,%T /dev/gpu /dev/zigbee":   "0 1,7 1,7",
		"ps -o args | grep -c 'busybox sleep 360[12]$'":   "3", // the two programs, and the init process of the first
		"ping -c 1 mail | grep -o '^PING mail ([0-9.]*)'": "PING mail (" + mail.Status.Address + ")",
	} {
		if got := inside(mail.Name, script); got != want {
			t.Errorf("%s: %q, want %q", script, got, want)
		}
	}

	// A new agent knows which device is taken.
	c.kill(node.Name)
	c.must(0, c.dev("start", node.Name)...)
	second := func(gpus string) string {
		return processStack + `pod "second" {
  container "server" {
    image   = "t/busybox:1"
    command = ["/bin/busybox", "sleep", "3603"]
    reap    = true
    readiness {
      timeout = "20s"
      exec { command = ["/bin/busybox", "true"] }
    }
    resources { devices = { "vendor.example/gpu" = ` + gpus + ` } }
  }
}`
	}
	writeFile(t, filepath.Join(stack, "main.hcl"), second("2"))
	if out := apply(cli.ExitUnplaceable, "1"); !strings.Contains(out.stdout+out.stderr, "devices vendor.example/gpu (asks 2, 1 free at most)") {
		t.Errorf("the plan does not explain the shortage:\n%s%s", out.stdout, out.stderr)
	}
	writeFile(t, filepath.Join(stack, "main.hcl"), second("1"))
	apply(0, "1")
	if got := inside("second", "echo $GPU"); got != "1" {
		t.Errorf("the second pod has the device %q", got)
	}
	if out := c.must(0, "describe", "node", node.Name).stdout; !strings.Contains(out, "vendor.example/gpu: 2 of 2 assigned") || !strings.Contains(out, "vendor.example/gpu=0: pod default/"+mail.Name) {
		t.Errorf("describe node:\n%s", out)
	}
	pods := get[object.Pod](c, "pods")
	if i := slices.IndexFunc(pods, func(p object.Pod) bool { return p.Name == mail.Name }); pods[i].Status.Containers[0].ID != mail.Status.Containers[0].ID {
		t.Errorf("the new agent has restarted %s", mail.Name)
	}

	apply(0, "2")
	for _, p := range get[object.Pod](c, "pods") {
		if p.Name != "second" && p.Name != mail.Name && inside(p.Name, "cat /notes/stop; echo $GPU") != "drained 1 0" {
			t.Errorf("%s does not find what before_stop has written, or lacks the device of its predecessor", p.Name)
		}
	}
	if out := c.must(0, "events").stdout; !strings.Contains(out, "before_stop of container other failed: /bin/busybox: exit code 1") {
		t.Errorf("no event reports the failed command:\n%s", out)
	}
}
