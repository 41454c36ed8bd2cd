package lab

import (
	"fmt"
	"time"
)

// Colleague is the second account of a workstation. It has its own home and SSH key, and no privileges.
const Colleague = "colleague"

// Workstation is a machine outside the lab's network, which reaches only the ports 22, 80 and 443 of the others. Its
// root can build images with Buildah, but has no registry to pull from.
type Workstation struct {
	*Machine

	publicKeys string // of root and Colleague
}

// AddWorkstation boots the machine "workstation".
func (l *Lab) AddWorkstation() *Workstation {
	l.t.Helper()
	w := &Workstation{Machine: l.newMachine("workstation", lastNumber)}
	w.network = Rented
	w.Reinstall()
	l.wire("only_ssh_and_web", w.Name)
	w.Run("useradd --create-home " + Colleague)
	w.publicKeys = w.inEachHome(`mkdir -p .ssh/hosts
		echo 'Include hosts/*' >.ssh/config
		touch .ssh/known_hosts
		ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519
		cat .ssh/id_ed25519.pub`)
	w.WriteFile("/etc/containers/storage.conf", `[storage]
driver = "vfs"
graphroot = "/var/lib/containers/storage"
runroot = "/run/containers/storage"
`)
	// Root in a container may not raise its limits to the defaults of newer Buildahs.
	w.WriteFile("/etc/containers/containers.conf", "[containers]\ndefault_ulimits = [\"nofile=4096:4096\", \"nproc=4096:4096\"]\n")
	return w
}

// Admit lets the workstation reach a further TCP port, as a rule in a provider's firewall would.
func (w *Workstation) Admit(port int) { w.lab.wire("admit", w.Name, fmt.Sprint(port)) }

// inEachHome runs a script as root and as Colleague.
func (w *Workstation) inEachHome(script string) string {
	w.lab.t.Helper()
	return w.Run(fmt.Sprintf("for user in root %s; do runuser -u $user -- sh -e <<'END'\ncd; umask 077\n%s\nEND\ndone", Colleague, script))
}

// Access is how the users of a workstation become root on a machine.
type Access struct {
	Bastion      *Machine // if set, the only way to the machine's port 22; the workstation must already have access to it
	SudoPassword string   // if empty, sudo asks for none
}

// GrantAccess starts sshd on a machine, so that `ssh ops@NAME` works for both users of the workstation. After a
// Reinstall, the machine has another host key, and the users know it.
func (w *Workstation) GrantAccess(m *Machine, access Access) {
	w.lab.t.Helper()
	config := fmt.Sprintf("Host %s\n  HostName %s", m.Name, m.Address())
	if access.Bastion != nil {
		config += "\n  ProxyJump ops@" + access.Bastion.Name
		w.lab.wire("no_direct_ssh", w.Name, m.Address())
	}
	m.Provision(func() {
		m.addOperator(w.publicKeys, access.SudoPassword)
		hostKey := m.Run(`ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
			systemctl add-wants multi-user.target ssh.service
			systemctl start ssh
			cat /etc/ssh/ssh_host_ed25519_key.pub`)
		w.inEachHome(fmt.Sprintf(`echo '%s' >.ssh/hosts/%s
			sed -i '/^%s /d' .ssh/known_hosts
			echo '%[3]s %s' >>.ssh/known_hosts`, config, m.Name, m.Address(), hostKey))
	})
}

// addOperator creates the account "ops". Its password appears in no command line, because tests search those for it.
func (m *Machine) addOperator(publicKeys, password string) {
	m.Run("useradd --create-home --shell /bin/bash --groups sudo ops")
	m.WriteFile("/home/ops/.ssh/authorized_keys", publicKeys+"\n")
	if password == "" {
		m.WriteFile("/etc/sudoers.d/ops", "ops ALL=(ALL) NOPASSWD: ALL\n")
		return
	}
	m.WriteFile("/run/password", "ops:"+password+"\n")
	m.Run("chpasswd </run/password; rm /run/password")
}

// WithDelay adds some time to each round trip between the workstation and the other machines during an action.
func (w *Workstation) WithDelay(roundTrip time.Duration, action func()) {
	w.lab.t.Helper()
	relay := w.lab.newRelay(w.network.router, roundTrip, 0)
	w.lab.wire("distant add", w.Name)
	action()
	w.lab.wire("distant delete", w.Name)
	relay.close()
}
