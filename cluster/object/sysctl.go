package object

import (
	"regexp"
	"slices"
	"strings"
)

// safeSysctls are the kernel parameters that Kubernetes calls safe: no value affects other pods or the node.
var safeSysctls = []string{
	"kernel.shm_rmid_forced",
	"net.ipv4.ip_local_port_range", "net.ipv4.ip_local_reserved_ports", "net.ipv4.ip_unprivileged_port_start", "net.ipv4.ping_group_range",
	"net.ipv4.tcp_fin_timeout", "net.ipv4.tcp_keepalive_intvl", "net.ipv4.tcp_keepalive_probes", "net.ipv4.tcp_keepalive_time",
	"net.ipv4.tcp_rmem", "net.ipv4.tcp_syncookies", "net.ipv4.tcp_wmem",
}

// ipcSysctls are the parameters of an IPC namespace, besides those below fs.mqueue.
var ipcSysctls = []string{"kernel.msgmax", "kernel.msgmnb", "kernel.msgmni", "kernel.sem", "kernel.shm_rmid_forced", "kernel.shmall", "kernel.shmmax", "kernel.shmmni"}

var sysctlName = regexp.MustCompile(`^[a-z]+(?:\.[A-Za-z0-9_-]+)+$`)

// IsPodSysctl reports whether a pod can set the kernel parameter: it belongs to its network or IPC namespace.
func IsPodSysctl(name string) bool {
	return sysctlName.MatchString(name) && (strings.HasPrefix(name, "net.") || strings.HasPrefix(name, "fs.mqueue.") || slices.Contains(ipcSysctls, name))
}

// hasUnsafeSysctl reports whether one of the parameters needs the host right.
func hasUnsafeSysctl(sysctls map[string]string) bool {
	return !every(sysctls, func(name, _ string) bool { return slices.Contains(safeSysctls, name) })
}

func (t *PodTemplate) checkSysctls(c *checker, at *step) {
	for _, name := range sortedKeys(t.Sysctls) {
		here := &step{up: at, name: "sysctls", label: name, key: true}
		switch value := t.Sysctls[name]; {
		case !sysctlName.MatchString(name):
			c.fail(here, "Invalid name", "%q is not the name of a kernel parameter, such as \"net.core.somaxconn\".", name)
		case !IsPodSysctl(name):
			c.fail(here, "Parameter of the whole node", "%s applies to the whole machine. Set it on the nodes, in /etc/sysctl.d. A pod can set net.*, fs.mqueue.*, kernel.msg*, kernel.sem and kernel.shm*.", name)
		case t.HostNetwork && strings.HasPrefix(name, "net."):
			c.fail(here, "Parameter of the whole node", "With host_network, %s would change the node's own network. Set it on the nodes, in /etc/sysctl.d.", name)
		case value == "" || strings.ContainsAny(value, "\x00\n"):
			c.fail(here, "Invalid value", "The value of %s must be one line that is not empty.", name)
		}
	}
}
