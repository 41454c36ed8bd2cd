package clusters

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const needrestartExemption = "/etc/needrestart/conf.d/berth-node.conf"

// dockerPackageDrill replaces the container runtime of a server below a running pod.
type dockerPackageDrill struct {
	*lab.Lab
	t  *testing.T
	n1 *lab.Machine
}

// TestDockerPackageDrill installs Docker's package over Debian's containerd and runc, and then returns to Debian's. The
// containerd of Debian 13 loses its containers if it starts while they cannot find runc.
//
//tier:drill 2m50s
func TestDockerPackageDrill(t *testing.T) {
	shareMachine(t)
	l := lab.New(t, lab.Options{Machines: 1, Debian: 13, Packages: "needrestart"})
	d := dockerPackageDrill{l, t, l.Machines[0]}
	n1 := d.n1
	d.deploy()
	first := awaitWriter(l, "")

	d.withoutFailedReads(func() {
		n1.Run("apt-get -qq remove runc containerd")
		n1.Await("berth get node n1 --json | grep 'runc is not installed'")
		n1.Run("berth doctor --for node | grep 'not found: containerd, runc'")
		d.replacePackages("./containerd.io.deb")
	})
	d.expectWriters(first)
	d.expectNoRestartByNeedrestart()

	n1.Run("test -L /usr/sbin/runc")
	n1.Run("berth rollout restart stateful_set/writer")
	second := awaitWriter(l, first)
	n1.Run("systemctl restart berth-node") // otherwise the next self-test removes the link
	n1.Await("test ! -L /usr/sbin/runc && berth exec writer-0 -- /writer check")
	d.withoutFailedReads(func() { d.replacePackages("/srv/packages/containerd_*.deb /srv/packages/runc_*.deb") })
	d.expectWriters(first, second)

	n1.Run(leaveCommand + " --destroy-cluster --destroy-data")
	n1.Run("test ! -e " + needrestartExemption)
}

// deploy starts the writer with the absolute path of runc, as Berth 0.3 did, and then returns the node to its default.
func (d dockerPackageDrill) deploy() {
	e2e.DependOn(d.t, "testdata/docker_package", "testdata/writer")
	source := realCluster{t: d.t, tree: e2e.Root}
	d.n1.Upload(source.build("", "./cmd/internal/e2e/clusters/testdata/writer"), "writer")
	d.n1.UploadDirectory("testdata/docker_package", "site")
	d.n1.Run("sh site/build.sh")
	d.Install(berthOf(d.t, e2e.Root), "--node-flag=--runtime=/usr/sbin/runc")
	d.n1.Run("berth image pack writer --tag lab.test/writer:1 --out writer.tar")
	d.n1.Run("berth image import writer.tar")
	d.n1.Run("berth -C site apply --auto-approve")
	d.n1.Run("berth cluster configure --set-flags node")
	d.n1.Run("systemctl restart berth-node")
}

// replacePackages installs packages, and waits until the node runs commands through their containerd.
func (d dockerPackageDrill) replacePackages(files string) {
	const daemon = "cat /run/berth/containerd.pid"
	former := d.n1.Run(daemon)
	d.n1.Run("DEBIAN_FRONTEND=noninteractive apt-get -qq install " + files)
	d.n1.Await(`test "$(` + daemon + `)" != ` + former)
	d.n1.Await("berth exec writer-0 -- /writer check")
	d.n1.Run("berth wait node/n1")
	d.n1.Run("berth doctor --for node")
}

func (d dockerPackageDrill) withoutFailedReads(action func()) {
	reads := d.Client.StartReads(labSite)
	d.AwaitHealthy(reads)
	began := time.Now()
	action()
	d.AwaitHealthy(reads)
	if failed := reads.Stop().Since(began).Failed(); len(failed) > 0 {
		d.t.Errorf("%d requests have failed, such as %s", len(failed), failed[0])
	}
}

// expectWriters checks that the processes have written to the volume one after another, and that all but the last one got
// their stop signal.
func (d dockerPackageDrill) expectWriters(want ...string) {
	const log = "/proc/$(pgrep -xf '/writer /data/log')/root/data/log"
	if got := strings.Fields(d.n1.Run("cut -d ' ' -f 1 " + log + " | uniq | head -20")); !slices.Equal(got, want) {
		d.t.Errorf("the log has sections of %v, want %v", got, want)
	}
	if got := strings.Fields(d.n1.Run("sed -n 's/ signalled$//p' " + log)); !slices.Equal(got, want[:len(want)-1]) {
		d.t.Errorf("of the writers %v, these got their stop signal: %v", want, got)
	}
}

// expectNoRestartByNeedrestart runs while the pod's shim is a file that has been replaced.
func (d dockerPackageDrill) expectNoRestartByNeedrestart() {
	listsNode := func() bool { return strings.Contains(d.n1.Run("needrestart -b -l"), "berth-node.service") }
	d.n1.Run("rm " + needrestartExemption)
	if !listsNode() {
		d.t.Error("needrestart does not list the node even without the exemption")
	}
	d.n1.Run("berth cluster configure")
	if listsNode() {
		d.t.Error("needrestart would restart the node")
	}
}
