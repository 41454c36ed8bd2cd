package object

import (
	"fmt"
	"math"
	"slices"
	"strings"
)

// LockedMemory is a limit on locked memory: an amount of bytes, or UnlimitedMemory. Its text is that of
// Bytes, or "unlimited".
type LockedMemory int64

// UnlimitedMemory lets processes lock any amount of memory.
const UnlimitedMemory = LockedMemory(math.MaxInt64)

// String returns the text of the limit.
func (m LockedMemory) String() string {
	if m == UnlimitedMemory {
		return "unlimited"
	}
	return Bytes(m).String()
}

// MarshalText writes String.
func (m LockedMemory) MarshalText() ([]byte, error) { return []byte(m.String()), nil }

// UnmarshalText reads what String returns.
func (m *LockedMemory) UnmarshalText(text []byte) error {
	if string(text) == UnlimitedMemory.String() {
		*m = UnlimitedMemory
		return nil
	}
	if err := (*Bytes)(m).UnmarshalText(text); err != nil {
		return fmt.Errorf("%w, or \"unlimited\"", err)
	}
	return nil
}

// TypeText shows both ways to write the limit.
func (LockedMemory) TypeText() string { return "bytes: `\"64Mi\"`, `\"unlimited\"`" }

// The range of open_files. With fewer, the OCI runtime cannot start the container; no kernel allows more.
const (
	leastOpenFiles = 32
	mostOpenFiles  = 1 << 30
)

func (l *Limits) check(c *checker, at *step) {
	if n := l.OpenFiles; n != 0 && (n < leastOpenFiles || n > mostOpenFiles) {
		c.fail(at.to("open_files"), "Invalid limit", "open_files is %d; it must be from %d to %d.", n, leastOpenFiles, mostOpenFiles)
	}
	if m := l.LockedMemory; m != UnlimitedMemory && Bytes(m) > maxBytes {
		c.fail(at.to("locked_memory"), "Too large", "locked_memory is %s; write at most %s, or \"unlimited\".", m, maxBytes)
	}
}

// hostLabel is a part of a host name. Capitals and underscores are allowed, as they are by Docker.
var hostLabel = shape{alnum + "--__", alnum, longestHostname}

const longestHostname = 63

// IsHostname reports whether a text can be the hostname of a pod.
func IsHostname(text string) bool {
	return len(text) <= longestHostname && !slices.ContainsFunc(strings.Split(text, "."), func(l string) bool { return !hostLabel.matches(l) })
}

// mostGroups bounds the supplementary groups of a pod.
const mostGroups = 1024

// checkProcesses checks the settings that all processes of the pod share.
func (t *PodTemplate) checkProcesses(c *checker, at *step) {
	if len(t.Groups) > mostGroups {
		c.fail(at.to("groups"), "Too many", "There are %d groups; a pod can have at most %d.", len(t.Groups), mostGroups)
	}
	if i := slices.IndexFunc(t.Groups, func(id int) bool { return id < 0 || id > math.MaxInt32 }); i >= 0 {
		c.fail(at.to("groups"), "Invalid group", "%d is not a group ID from 0 to %d.", t.Groups[i], math.MaxInt32)
	}
	switch {
	case t.Hostname == "":
	case t.HostNetwork:
		c.fail(at.to("hostname"), "Host name of the node", "With host_network, the pod has the host name of its node. Remove hostname.")
	case !IsHostname(t.Hostname):
		c.fail(at.to("hostname"), "Invalid name", "%q is not a host name such as \"mail.example\": use at most %d letters, digits, hyphens and dots.", t.Hostname, longestHostname)
	}
	if t.SharePID && t.HostPID {
		c.fail(at.to("share_pid"), "Two PID namespaces", "With host_pid, the containers already share the PID namespace of the node. Remove share_pid.")
	}
	t.checkSysctls(c, at)
}

// checkDelays warns of probes that start too late for any rollout to succeed. It is no error, because
// earlier releases have accepted such configurations.
func (t *PodTemplate) checkDelays(c *checker, at *step, deadline Duration) {
	for i := range t.Containers {
		x := &t.Containers[i]
		for _, p := range []struct {
			name  string
			probe *Probe
		}{{"startup", x.Startup}, {"readiness", x.Readiness}, {"primary", x.Primary.Probe()}} {
			if p.probe != nil && deadline > 0 && p.probe.Delay >= deadline {
				here := &step{up: at, name: "container", label: x.Name, key: true}
				c.warn(here.to(p.name).to("delay"), "No time to make progress", "The %s probe starts after %s, but a rollout fails after %s without a new ready pod. Raise progress_deadline in the update block, or lower the delay.", p.name, p.probe.Delay, deadline)
			}
		}
	}
}
