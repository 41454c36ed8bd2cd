package lab

import "strings"

// Program is where docs/install.md puts the program from an archive.
const Program = "/usr/local/bin/berth"

// Install creates a cluster as docs/install.md describes, with a berth program of the host and further flags for berth
// cluster create. Each of the three machines becomes master, node and ingress, and its root is an administrator.
func (l *Lab) Install(program string, flags ...string) {
	l.t.Helper()
	for _, m := range l.Machines {
		m.Upload(program, Program)
	}
	first := l.Machines[0]
	first.Run("berth cluster create " + strings.Join(flags, " "))
	for _, m := range l.Machines[1:] {
		m.JoinAsMaster(first)
	}
	for _, m := range l.Machines[1:] {
		m.JoinAsNode(first)
	}
}

// JoinAsMaster adds a machine that has the program to the cluster of a master.
func (m *Machine) JoinAsMaster(master *Machine) {
	m.lab.t.Helper()
	m.join(master, "--role master")
}

// JoinAsNode is JoinAsMaster for a node that serves ingresses.
func (m *Machine) JoinAsNode(master *Machine) {
	m.lab.t.Helper()
	m.join(master, "--role node --label berth/ingress=true")
}

func (m *Machine) join(master *Machine, tokenFlags string) {
	m.lab.t.Helper()
	token := master.Run("berth token create --name " + m.Name + " " + tokenFlags)
	m.Run("berth cluster join " + master.Address() + ":7400 --token " + token)
}
