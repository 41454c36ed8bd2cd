package scaffold

import (
	"bytes"
	"cmp"
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
)

// The directory and the file of a project's machines.
const (
	MachinesDir  = "machines"
	MachinesFile = MachinesDir + "/main.hcl"
)

// Setup has the flags from which a machines file is created. The file's first line records them, so that a later command can
// recognize files that the user has not edited.
type Setup struct {
	Host     string   // of the application; it may be empty
	Machines []string // each is [NAME=]DESTINATION
}

const setupComment = "# Created by: berth init"

// SetupOf returns the flags that a machines file records, if any.
func SetupOf(file []byte) (s Setup) {
	line, _, _ := bytes.Cut(file, []byte("\n"))
	flags, found := strings.CutPrefix(string(line), setupComment)
	if !found {
		return s
	}
	for words := strings.Fields(flags); len(words) >= 2; words = words[2:] {
		if words[0] == "--host" {
			s.Host = words[1]
		} else {
			s.Machines = append(s.Machines, words[1])
		}
	}
	return s
}

func (s Setup) comment() string {
	line := setupComment
	if s.Host != "" {
		line += " --host " + s.Host
	}
	return line + " --machine " + strings.Join(s.Machines, " --machine ") + "\n"
}

// Machine is a machine block. Every machine is also an ingress node.
type Machine struct {
	Name, SSH  string
	Master     bool
	host, port string
}

// machineList is the input of machines.hcl.tmpl.
type machineList struct {
	Version  string
	Machines []Machine
}

// File returns the configuration of machines that run a version of Berth.
func (s Setup) File(version string) (File, error) {
	machines, err := s.Blocks()
	if err != nil {
		return File{}, err
	}
	f, err := render(MachinesFile, "machines.hcl.tmpl", machineList{version, machines})
	f.Data = append([]byte(s.comment()), f.Data...)
	return f, err
}

// Blocks validates the flags, and chooses names and roles.
func (s Setup) Blocks() ([]Machine, error) {
	masters := 3
	if len(s.Machines) < masters {
		masters = 1 // two masters lose their majority if either fails
	}
	var machines []Machine
	for i, flag := range s.Machines {
		m, err := parseMachine(flag, machines)
		if err != nil {
			return nil, err
		}
		m.Master = i < masters
		machines = append(machines, m)
	}
	return machines, nil
}

func parseMachine(flag string, earlier []Machine) (Machine, error) {
	m := Machine{SSH: flag}
	if name, destination, named := strings.Cut(flag, "="); named && !strings.HasPrefix(flag, "-") {
		m.Name, m.SSH = name, destination
	}
	_, host, port, err := openssh.Host{Destination: m.SSH}.Split()
	if err != nil {
		return m, err
	}
	m.host, m.port = strings.ToLower(host), cmp.Or(port, "22")
	if slices.ContainsFunc(earlier, func(other Machine) bool { return other.host == m.host && other.port == m.port }) {
		return m, invalid(fmt.Sprintf("--machine names the host %s twice", host), "List each server once.")
	}
	for _, name := range m.possibleNames() {
		taken := slices.ContainsFunc(earlier, func(other Machine) bool { return other.Name == name })
		if object.IsName(name) && !taken {
			m.Name = name
			return m, nil
		}
	}
	return m, invalid(fmt.Sprintf("--machine %.80q does not give the machine a valid and unique name", flag),
		"Write --machine NAME="+m.SSH+", with a name of at most 63 lower-case letters, digits and hyphens.")
}

var notInName = regexp.MustCompile(`[^a-z0-9]+`)

// possibleNames returns the chosen name, or else names that are derived from the host, beginning with the shortest.
func (m Machine) possibleNames() []string {
	if m.Name != "" {
		return []string{m.Name}
	}
	asName := func(text string) string { return strings.Trim(notInName.ReplaceAllString(text, "-"), "-") }
	whole := asName(m.host)
	if _, err := netip.ParseAddr(m.host); err == nil {
		return []string{"machine-" + whole, "machine-" + whole + "-" + m.port}
	}
	label, _, _ := strings.Cut(m.host, ".")
	return []string{asName(label), whole, whole + "-" + m.port}
}
