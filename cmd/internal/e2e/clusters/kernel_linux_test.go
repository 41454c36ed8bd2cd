package clusters

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const machineAddress = "10.233.20.1"

// machineCluster is a cluster that "berth cluster create" has made of this machine.
type machineCluster struct{ *realCluster }

// TestDistributionKernel checks what depends on cgroup v2, AppArmor, NFS and systemd. It exhausts and
// reconfigures the machine, so it runs only in the virtual one of "make kernel".
func TestDistributionKernel(t *testing.T) {
	if os.Getenv("BERTH_DISPOSABLE_MACHINE") == "" {
		t.Skip("make kernel runs it")
	}
	c := machineCluster{&realCluster{t: t, bin: "/usr/bin/berth", env: append(os.Environ(), "NO_COLOR=1"), patience: 5 * time.Minute}}
	if kind := c.shell("stat -f -c %T /sys/fs/cgroup"); kind != "cgroup2fs" {
		t.Fatalf("the control groups are of type %s", kind)
	}
	c.checkMissingModules()
	c.shell("ip link add home type dummy && ip address add " + machineAddress + "/24 dev home && ip link set home up")
	c.shell("sysctl kernel.pid_max=2048") // so that a pod reaches the limit soon
	defer c.logIfFailed()
	c.must(0, "cluster", "create", "--name", "machine", "--advertise", machineAddress)
	c.must(0, "image", "pack", "/bin/busybox", "--tag", "t/busybox:1", "--out", "/tmp/busybox.tar")
	c.awaitCondition(object.NodeReady)
	c.must(0, "image", "import", "/tmp/busybox.tar")
	c.start("bystander", "sleep 99999", "resources {\n limits { memory = \"48Mi\" }\n}")
	c.awaitReady("bystander")
	services := "systemctl show -p MainPID berth-master berth-node; cat /run/berth/containerd.pid"
	before := c.shell(services)

	for _, x := range []struct {
		name  string
		check func(machineCluster)
	}{
		{"AppArmor", machineCluster.checkAppArmor},
		{"NFS", machineCluster.checkNFS},
		{"backup", machineCluster.checkSquashedBackup},
		{"WireGuard", machineCluster.checkWireGuard},
		{"growth", machineCluster.checkGrowth},
		{"memory", machineCluster.checkMemory},
		{"processes", machineCluster.checkProcesses},
		{"disk", machineCluster.checkDisk},
	} {
		t.Run(x.name, func(t *testing.T) {
			c := machineCluster{&realCluster{t: t, bin: c.bin, env: c.env, patience: c.patience}}
			defer c.logIfFailed()
			c.awaitCondition(object.NodeReady)
			x.check(c)
			if after := c.shell(services); after != before {
				t.Errorf("the master, the agent or containerd was restarted: from\n%s\nto\n%s", before, after)
			}
			if p, err := c.pod("bystander"); err != nil || !p.Status.Ready || p.Status.Containers[0].Restarts > 0 {
				t.Errorf("the idle pod was disturbed: %v, %+v", err, p.Status)
			}
		})
	}
}

func (c machineCluster) logIfFailed() {
	if c.t.Failed() {
		c.t.Log(c.shell("journalctl -n 40 -o cat -u berth-master -u berth-node; dmesg | tail -n 10; grep . /sys/fs/cgroup/berth-*/pids.*; berth get pods"))
	}
}

// checkMissingModules hides kernel modules from berth doctor. It must run before anything has loaded them.
func (c machineCluster) checkMissingModules() {
	for _, module := range []string{"nft_compat", "xt_statistic"} {
		c.shell("echo install " + module + " /bin/false >/etc/modprobe.d/hidden.conf")
		if out := c.must(1, "doctor", "--for", "node").stdout; !strings.Contains(out, module) {
			c.t.Errorf("berth doctor does not name the missing module %s:\n%s", module, out)
		}
	}
	c.shell("rm /etc/modprobe.d/hidden.conf")
	if out := c.must(0, "doctor", "--for", "node").stdout; strings.Contains(out, "module") {
		c.t.Errorf("berth doctor reports a module that can be loaded:\n%s", out)
	}
}

func (c machineCluster) checkAppArmor() {
	c.shell(`echo 'profile strict /guarded { }' | apparmor_parser -r`) // denies the program everything
	c.start("unconfined", "sleep 99999", `apparmor = "unconfined"`)
	c.awaitReady("unconfined")
	const read = "cp /busybox /guarded; exec -a cat /guarded /proc/self/attr/current"
	if got := c.inPod("bystander", read); got != "berth-default (enforce)" {
		c.t.Errorf("a program with the path of one of the node's profiles has the profile %q", got)
	}
	// AppArmor 4 has a profile without restrictions for runc, which the container inherits.
	if got := c.inPod("unconfined", "cat /proc/self/attr/current"); got != "unconfined" && got != "runc (unconfined)" {
		c.t.Errorf("a container that opts out has the profile %q", got)
	}
}

func (c machineCluster) checkNFS() {
	c.shell("mkdir -m 777 /srv/export && echo '/srv/export " + machineAddress + "(rw,no_subtree_check)' >/etc/exports && systemctl restart nfs-server")
	c.apply("nfs", fmt.Sprintf("volume_class \"nas\" {\n nfs {\n server = %q\n path = \"/srv/export\"\n }\n}\n", machineAddress)+
		shellSet("remote", "32Mi", "volume_class.nas.name")+shellSet("local", "32Mi", "null"))
	c.inPod("remote-0", "umask 077 && mkdir /data/d && cd /data/d && echo kept >f && ln f hard && ln -s f soft")
	if got := c.shell("find /srv/export -name f | xargs cat"); got != "kept" {
		c.t.Errorf("the server has %q", got)
	}
	c.must(0, "volume", "snapshot", "remote-0-data", "--to", "/tmp/remote.tar", "--auto-approve")
	c.awaitReady("remote-0")
	c.inPod("remote-0", "echo changed >/data/d/f")
	for _, pod := range []string{"remote-0", "local-0"} {
		c.must(0, "volume", "restore", pod+"-data", "--from", "/tmp/remote.tar", "--auto-approve")
		c.awaitReady(pod)
		if got := c.inPod(pod, "cd /data/d && cat soft && echo writable >>f && stat -c '%u %a %h' f"); got != "kept\n999 600 2" {
			c.t.Errorf("%s has %q after the restore", pod, got)
		}
	}
	c.must(0, "volume", "snapshot", "remote-0-data", "--name", "beside", "--auto-approve")
	c.must(0, "volume", "restore", "remote-0-data", "--from", "beside", "--auto-approve")
	c.awaitReady("remote-0")
	if got := c.inPod("remote-0", "stat -c '%u %a %h' /data/d/f"); got != "999 600 2" {
		c.t.Errorf("the copy of a snapshot has the owner, mode and links %q", got)
	}
	c.must(0, "destroy", "--destroy-data", "--auto-approve", "-C", "/root/nfs")
	for _, x := range get[object.PersistentVolume](c.realCluster, "volumes") {
		c.must(0, "volume", "purge", x.Name, "--auto-approve")
	}
	c.eventually("the export is empty", func() (string, bool) {
		left := c.shell("find /srv/export -mindepth 1")
		return left, left == ""
	})
}

// checkGrowth enlarges a mounted file system, which needs CAP_SYS_RESOURCE.
func (c machineCluster) checkGrowth() {
	const class = "volume_class \"exact\" {\n enforce = true\n directory { path = \"/srv/exact\" }\n}\n"
	const write = "dd if=/dev/zero of=/data/f bs=1M count=48"
	c.shell("mkdir /srv/exact")
	c.apply("growth", class+shellSet("exact", "32Mi", "volume_class.exact.name"))
	if out := c.run("exec", "exact-0", "--", "/busybox", "sh", "-c", write); !strings.Contains(out.stderr, "No space left") {
		c.t.Errorf("48Mi in a volume of 32Mi: %+v", out)
	}
	before, _ := c.pod("exact-0")
	c.apply("growth", class+shellSet("exact", "96Mi", "volume_class.exact.name"))
	c.inPod("exact-0", write)
	if after, _ := c.pod("exact-0"); after.Created != before.Created {
		c.t.Error("the pod was replaced")
	}
}

func (c machineCluster) checkMemory() {
	offered := get[object.Node](c.realCluster, "nodes")[0].Status.Memory >> 20
	hold := func(mebibytes object.Bytes) string {
		return fmt.Sprintf("dd if=/dev/zero bs=%dM count=1 | ", mebibytes)
	}
	// What the node offers is there: a pod that stays within its request is left alone.
	c.start("promised", hold(offered-90)+"(head -c 1 >/dev/null; touch /full; sleep 99999)", fmt.Sprintf(`resources { memory = "%dMi" }`, offered-60))
	c.eventually("the pod has its memory", func() (string, bool) {
		out := c.run("exec", "promised", "--", "/busybox", "ls", "/full")
		return out.stderr, out.code == 0
	})
	// Without a request, a pod is evicted when it takes the rest.
	c.exhaust("greedy", "while true; do ("+hold(8)+"sleep 99999) & sleep 2; done", "memory")
	if p, err := c.pod("promised"); err != nil || !p.Status.Ready || p.Status.Containers[0].Restarts > 0 {
		c.t.Errorf("the pod within its request was disturbed: %v, %+v", err, p.Status)
	}
	// A pod that is faster than the node's checks is killed by the kernel, before all others.
	c.awaitCondition(object.NodeReady)
	c.start("sudden", `exec awk 'BEGIN { for (s = "x"; 1; s = s s); }'`, "")
	c.eventually("the kernel has killed the pod", func() (string, bool) {
		p, _ := c.pod("sudden")
		said := fmt.Sprintf("%+v", p.Status)
		return said, strings.Contains(said, "the node ran out of memory") || p.Status.Reason == object.ReasonEvicted
	})
	c.must(0, "destroy", "--auto-approve", "-C", "/root/promised")
}

func (c machineCluster) checkProcesses() {
	c.exhaust("forking", "sh -c 'while true; do sleep 99999 & done'; exec sleep 99999", "process IDs")
}

func (c machineCluster) checkDisk() {
	c.exhaust("filling", "for i in $(seq 200); do fallocate -l 64M /$i; done; sleep 99999", "disk space")
}

// exhaust starts a pod that uses up a resource, and expects its eviction and a pause of the node.
func (c machineCluster) exhaust(pod, script, resource string) {
	c.start(pod, script, "")
	c.awaitCondition(object.NodeNotReady)
	c.eventually("an event names the pod and the cause", func() (string, bool) {
		events := get[object.Event](c.realCluster, "events", "-A")
		return fmt.Sprint(len(events), " events"), slices.ContainsFunc(events, func(e object.Event) bool {
			return strings.Contains(e.Spec.Message, "evicted pod default/"+pod+": the node is short of "+resource)
		})
	})
	c.awaitCondition(object.NodeReady)
}

// start starts a pod in a stack of its own. It is not restarted, and it stays if it fails.
func (c machineCluster) start(name, script, attributes string) {
	c.t.Helper()
	c.apply(name, fmt.Sprintf(`pod %q {
  restart = "never"
  grace   = "1s"
  container "c" {
    image   = "t/busybox:1"
    pull    = "never"
    command = ["/busybox", "sh", "-c", %q]
    %s
  }
}
`, name, script, attributes), "--detach", "--on-failure", "pause")
}

func shellSet(name, size, class string) string {
	return fmt.Sprintf(`stateful_set %q {
  pod {
    grace = "1s"
    volume "data" {
      size  = %q
      class = %s
    }
    container "c" {
      image   = "t/busybox:1"
      pull    = "never"
      user    = "999:999"
      command = ["/busybox", "sleep", "99999"]
      mount "data" { path = "/data" }
    }
  }
}
`, name, size, class)
}

// configure writes the configuration of a stack, and returns its directory.
func (c machineCluster) configure(stack, blocks string) string {
	dir := filepath.Join("/root", stack)
	if err := errors.Join(os.MkdirAll(dir, 0o700), os.WriteFile(filepath.Join(dir, "main.hcl"), fmt.Appendf(nil, "berth { stack = %q }\n%s", stack, blocks), 0o600)); err != nil {
		c.t.Fatal(err)
	}
	return dir
}

func (c machineCluster) apply(stack, blocks string, flags ...string) {
	c.t.Helper()
	c.must(0, append([]string{"-C", c.configure(stack, blocks), "apply", "--auto-approve"}, flags...)...)
}

func (c machineCluster) shell(script string) string {
	c.t.Helper()
	out, err := exec.CommandContext(c.t.Context(), "sh", "-c", script).CombinedOutput()
	if err != nil {
		c.t.Fatalf("%s: %v\n%s", script, err, out)
	}
	return strings.TrimSpace(string(out))
}

func (c machineCluster) inPod(pod, script string) string {
	c.t.Helper()
	return strings.TrimSpace(c.must(0, "exec", pod, "--", "/busybox", "sh", "-c", script).stdout)
}

func (c machineCluster) awaitReady(pod string) {
	c.t.Helper()
	c.eventually(pod+" is ready", func() (string, bool) {
		p, _ := c.pod(pod)
		return fmt.Sprintf("%+v", p.Status), p.Status.Ready && !p.Spec.Stop
	})
}

func (c machineCluster) awaitCondition(want object.NodeCondition) {
	c.t.Helper()
	c.eventually("the node is "+string(want), func() (string, bool) {
		status := get[object.Node](c.realCluster, "nodes")[0].Status
		return fmt.Sprintf("%+v", status), status.Condition == want
	})
}
