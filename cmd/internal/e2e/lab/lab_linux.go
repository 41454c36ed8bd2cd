package lab

import (
	"cmp"
	"embed"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/clustertest/machine"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

var (
	debian = flag.Int("lab.debian", 12, "the Debian release of a lab's machines: 12 or 13")
	keep   = flag.Duration("lab.keep", 0, "how long a lab keeps running after its test")
)

//go:embed machine.sh remove.sh topologies.sh
var scripts embed.FS

// Options select the machines and the network of a lab.
type Options struct {
	Debian   int     // 12 or 13; by default the value of -lab.debian
	Network  Network // by default Switch
	Machines int     // by default three
	// Disk is /var or a directory below it. It gets a file system of its own on each machine, which can fill up or hang.
	Disk string
	// Packages are installed on all machines in addition, and are separated by commas.
	Packages string
}

// Lab is three machines with a balancer and a client.
type Lab struct {
	Machines []*Machine // n1, n2 and n3, whose addresses end in 11, 12 and 13 at first
	Balancer *Machine   // its address ends in 10
	Client   *Client

	t       testing.TB
	dir     string
	name    string // the unique prefix of its network namespaces and control groups
	network Network
	disk    string
	all     []*Machine           // including the balancer and clones
	servers map[int]*http.Server // by port; see Serve
	names   net.PacketConn       // see ServeNames

	entrance atomic.Pointer[string] // see SetEntrance
}

// New boots a lab whose machines do not have Berth yet. It skips the test without root.
//
// The first run builds a root directory with mmdebstrap, and keeps it below berth/lab in the user's cache directory.
// Delete that directory to get newer packages.
func New(t testing.TB, o Options) *Lab {
	t.Helper()
	if testing.Short() {
		t.Skip("boots several machines")
	}
	if !machine.Privileged() {
		t.Skip("the machines of a lab need root")
	}
	l := &Lab{t: t, network: cmp.Or(o.Network, Switch), disk: o.Disk, servers: map[int]*http.Server{}}
	if _, err := os.Stat("/dev/loop-control"); err != nil && o.Disk != "" {
		t.Skip("this machine has no loop devices")
	}
	l.require("ip")
	l.createDirectory(l.system(cmp.Or(o.Debian, *debian), o.Packages))
	t.Cleanup(l.finish)

	// The machines cannot load modules. If the kernel lacks one, Berth's own check of the machine names it.
	_ = exec.Command("modprobe", "--all", "br_netfilter", "loop", "overlay").Run()
	l.wire(l.network.build)
	for i := 1; i <= cmp.Or(o.Machines, 3); i++ {
		l.Machines = append(l.Machines, l.AddMachine(fmt.Sprint("n", i), 10+i))
	}
	l.Balancer = l.AddMachine("balancer", 10)
	l.Balance(l.Machines...)
	l.Client = newClient(l, "client")
	return l
}

// createDirectory prepares what machine.sh expects.
func (l *Lab) createDirectory(system string) {
	dir, err := os.MkdirTemp("", "lab")
	l.check(err)
	l.dir, l.name = dir, filepath.Base(dir)
	l.check(os.CopyFS(dir, scripts))
	l.removeAtEnd()
	l.check(os.Symlink(system, l.path("system")))

	// The kernel adds new loop devices only to the host's /dev, so the machines get their files in advance.
	const loopMajor, loopDevices = 7, 256
	l.check(os.Mkdir(l.path("devices"), 0o755))
	for minor := range uint32(loopDevices) {
		l.check(unix.Mknod(l.path("devices", fmt.Sprint("loop", minor)), unix.S_IFBLK|0o600, int(unix.Mkdev(loopMajor, minor))))
	}
}

// removeAtEnd starts remove.sh in its own session, which Ctrl-C does not reach.
func (l *Lab) removeAtEnd() {
	var stderr strings.Builder
	cmd := exec.Command("bash", l.path("remove.sh"))
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Stderr = &stderr
	pipe, err := cmd.StdinPipe()
	l.check(err)
	l.check(cmd.Start())
	l.t.Cleanup(func() {
		pipe.Close()
		if err := cmd.Wait(); err != nil {
			l.t.Errorf("cannot remove the lab in %s: %v\n%s", l.dir, err, &stderr)
		}
	})
}

// finish saves the journals if the test has failed, and then waits as long as -lab.keep says.
func (l *Lab) finish() {
	if l.t.Failed() {
		l.saveJournals()
	}
	if *keep > 0 {
		l.t.Logf("The lab keeps running for %s. To use it:\nbash %s run n1 bash\nnsenter --net=%s curl http://%s/",
			*keep, l.path("machine.sh"), l.namespace("client"), l.network.address(10))
		l.operateUntil(time.Now().Add(*keep))
	}
	for _, server := range l.servers {
		server.Close()
	}
	if l.names != nil {
		l.names.Close()
	}
}

// operateUntil does for a person what a provider's console would. A file in a machine's directory requests an action.
func (l *Lab) operateUntil(end time.Time) {
	l.t.Logf("To operate a machine, create the file off, boot, reinstall, unplug or plug in %s.", l.path("machines", "NAME"))
	for tick := time.Tick(time.Second); time.Now().Before(end); <-tick {
		l.completeReboots()
		for _, m := range l.all {
			for file, action := range map[string]func(){"off": m.CutPower, "boot": m.Reboot, "reinstall": m.Reinstall, "unplug": m.Unplug, "plug": m.Plug} {
				if _, err := os.Stat(m.path(file)); err == nil {
					action()
					l.check(os.Remove(m.path(file)))
				}
			}
		}
	}
}

// saveJournals writes the journals of the running machines to a directory that outlives the test. It also prints their
// ends, because CI keeps only the output.
func (l *Lab) saveJournals() {
	dir, err := os.MkdirTemp("", "journals-"+strings.ReplaceAll(l.t.Name(), "/", "-")+"-")
	l.check(err)
	for _, m := range l.all {
		if !m.Running() {
			continue
		}
		m.manage("thaw")
		journal, _ := m.Command("journalctl", "--output", "short-precise").CombinedOutput() // the output includes any error
		l.check(os.WriteFile(filepath.Join(dir, m.Name+".log"), journal, 0o600))
		lines := strings.SplitAfter(string(journal), "\n")
		l.t.Logf("The journal of %s ends with:\n%s", m.Name, strings.Join(lines[max(0, len(lines)-30):], ""))
	}
	l.t.Logf("The complete journals are in %s.", dir)
}

// Eventually waits until a check returns nil. After e2e.Patience, it fails the test with the last error.
func (l *Lab) Eventually(what string, check func() error) {
	l.t.Helper()
	for began := time.Now(); ; <-time.After(e2e.PollPause(began)) {
		err := check()
		if err == nil {
			return
		}
		if time.Since(began) > e2e.Patience {
			l.t.Fatalf("waited too long until %s: %v", what, err)
		}
	}
}

func (l *Lab) path(elements ...string) string {
	return filepath.Join(l.dir, filepath.Join(elements...))
}

func (l *Lab) require(program string) {
	l.t.Helper()
	if _, err := exec.LookPath(program); err != nil {
		l.t.Skipf("%s is not installed; make tools does it", program)
	}
}

func (l *Lab) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// must runs a command, and fails the test with its output unless it succeeds.
func (l *Lab) must(what string, cmd *exec.Cmd) {
	l.t.Helper()
	if out, err := cmd.CombinedOutput(); err != nil {
		l.t.Fatalf("%s: %v\n%s", what, err, out)
	}
}
