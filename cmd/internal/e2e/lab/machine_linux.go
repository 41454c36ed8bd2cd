package lab

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
)

// Machine is a server with a disk and one address.
//
// It shares the host's kernel, clock, memory and disk space, and can change only the net.* kernel parameters. A power
// cut loses no write that has reached the host's file system, even without fsync. A machine that shuts itself down stays
// off until the test calls Boot. One that reboots itself comes back while the test waits for a [Process].
type Machine struct {
	Name string

	lab       *Lab
	network   Network
	setups    []func()      // see Provision
	preferred bool          // see PreferCPU
	number    int           // the last part of its address
	init      *os.Process   // nil while it has no power
	halted    chan struct{} // closed when init has ended, and with it all other processes
	rebooting atomic.Bool   // init has ended with a request to restart
}

// machineName is short enough for the name of a link.
var machineName = regexp.MustCompile(`^[a-z][a-z0-9-]{0,11}$`)

// AddMachine boots a blank machine whose address ends in a number from 10 to 98.
func (l *Lab) AddMachine(name string, number int) *Machine {
	l.t.Helper()
	m := l.newMachine(name, number)
	m.Reinstall()
	return m
}

func (l *Lab) newMachine(name string, number int) *Machine {
	l.t.Helper()
	taken := slices.ContainsFunc(l.all, func(m *Machine) bool { return m.Name == name })
	if taken || !machineName.MatchString(name) {
		l.t.Fatalf("a machine cannot be named %q; choose an unused name that matches %s", name, machineName)
	}
	m := &Machine{Name: name, lab: l, network: l.network, number: number}
	l.check(os.MkdirAll(m.path(""), 0o700))
	l.all = append(l.all, m)
	return m
}

// Address returns the machine's IPv4 address.
func (m *Machine) Address() string { return m.network.address(m.number) }

// Running reports whether the machine is on.
func (m *Machine) Running() bool {
	select {
	case <-m.halted:
		return false
	default:
		return m.init != nil
	}
}

// Boot starts a machine that is off, and waits until systemd has started its units. Only the disk is as before.
func (m *Machine) Boot() {
	l := m.lab
	l.t.Helper()
	if m.number < firstNumber || m.number > lastNumber {
		l.t.Fatalf("cannot boot %s at %s; choose a number from %d to %d", m.Name, m.Address(), firstNumber, lastNumber)
	}
	for _, other := range l.all {
		if other.Running() && other.number == m.number {
			l.t.Fatalf("cannot boot %s, because %s is running at %s", m.Name, other.Name, m.Address())
		}
	}
	m.CutPower() // it may have shut itself down
	l.wire("add", m.Name)
	l.wire(m.network.connect, m.Name, strconv.Itoa(m.number))
	m.createGroups()
	if m.preferred {
		m.PreferCPU()
	}
	m.startInit()
	l.Eventually(m.Name+" has booted", m.booted)
}

func (m *Machine) startInit() {
	l := m.lab
	console, err := os.Create(m.path("console"))
	l.check(err)
	defer console.Close()
	cmd := exec.Command("nsenter", "--net="+l.namespace(m.Name), "bash", l.path("machine.sh"), "boot", m.Name)
	cmd.Stdout, cmd.Stderr = console, console
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Setsid:     true,
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNS | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
	}
	l.check(cmd.Start())
	halted := make(chan struct{})
	m.init, m.halted = cmd.Process, halted
	go func() {
		_ = cmd.Wait() // even a clean shutdown ends with a signal
		// In a PID namespace, reboot(2) ends process 1 with SIGHUP for a restart, and with SIGINT otherwise.
		m.rebooting.Store(cmd.ProcessState.Sys().(syscall.WaitStatus).Signal() == syscall.SIGHUP)
		close(halted)
	}()
}

// booted returns nil once systemd has started all units, even if some of them have failed.
func (m *Machine) booted() error {
	if !m.Running() {
		m.lab.t.Fatalf("%s has halted during its boot:\n%s", m.Name, m.lab.read(m.path("console")))
	}
	// Until process 1 is systemd, a command would see the files of the host.
	process := fmt.Sprint("/proc/", m.init.Pid)
	if name := m.lab.read(process + "/comm"); name != "systemd\n" {
		return fmt.Errorf("process 1 is %q", name)
	}
	if _, err := os.Stat(process + "/root/run/systemd/private"); err != nil {
		return err
	}
	state, err := m.Try("systemctl is-system-running --wait")
	if state == "degraded" {
		return nil
	}
	return err
}

// CutPower ends all processes of the machine at once. It does nothing if the machine has no power.
func (m *Machine) CutPower() {
	l := m.lab
	l.t.Helper()
	if m.init == nil {
		return
	}
	// The link goes down first, because the kernel closes the connections of killed processes.
	m.Unplug()
	if err := m.init.Kill(); !errors.Is(err, os.ErrProcessDone) {
		l.check(err)
	}
	m.manage("thaw")
	m.awaitHalt()
	m.init = nil
	m.manage("stop")
	l.wire("remove", m.Name, m.network.router)
}

// Shutdown lets systemd stop all units, and then cuts the power.
func (m *Machine) Shutdown() {
	m.lab.t.Helper()
	const powerOff = syscall.Signal(38) // SIGRTMIN+4, see systemd(1)
	if m.Running() {
		m.lab.check(m.init.Signal(powerOff))
		m.awaitHalt()
	}
	m.CutPower()
}

func (m *Machine) awaitHalt() {
	m.lab.t.Helper()
	m.lab.Eventually(m.Name+" has halted", func() error {
		if m.Running() {
			return errors.New("process 1 is still running")
		}
		return nil
	})
}

// Reboot shuts the machine down and boots it.
func (m *Machine) Reboot() {
	m.lab.t.Helper()
	m.Shutdown()
	m.Boot()
}

// Reinstall cuts the power, and boots a blank system with the same name and address.
func (m *Machine) Reinstall() {
	m.lab.t.Helper()
	m.CutPower()
	m.manage("format_disk", m.lab.disk)
	m.Boot()
	for _, setup := range m.setups {
		setup()
	}
}

// Provision calls a function now and after each Reinstall, as a provider runs cloud-init.
func (m *Machine) Provision(setup func()) {
	m.setups = append(m.setups, setup)
	setup()
}

// completeReboots boots the machines that have halted in order to restart.
func (l *Lab) completeReboots() {
	l.t.Helper()
	for _, m := range l.all {
		if !m.Running() && m.rebooting.Swap(false) {
			m.Boot()
		}
	}
}

// ChangeAddress shuts the machine down, and boots it with an address that ends in another number. It changes neither
// Berth's flags nor the balancer.
func (m *Machine) ChangeAddress(number int) {
	m.lab.t.Helper()
	m.Shutdown()
	m.number = number
	m.Boot()
}

// Clone returns a machine with a copy of the disk, including the host name, the machine ID and Berth's flags. The
// clone is off until the test boots it. If the original is running, it is paused during the copy.
func (m *Machine) Clone(name string, number int) *Machine {
	m.lab.t.Helper()
	clone := m.lab.newMachine(name, number)
	m.manage("copy_disk", name)
	return clone
}

func (m *Machine) path(file string) string { return m.lab.path("machines", m.Name, file) }

// script returns a command that calls a function of machine.sh.
func (m *Machine) script(function string, args ...string) *exec.Cmd {
	return exec.Command("bash", append([]string{m.lab.path("machine.sh"), function, m.Name}, args...)...)
}

func (m *Machine) manage(function string, args ...string) {
	m.lab.t.Helper()
	m.lab.must(function+" "+m.Name, m.script(function, args...))
}
