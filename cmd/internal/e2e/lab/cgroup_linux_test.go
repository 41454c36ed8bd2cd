package lab

import (
	"slices"
	"testing"
)

// TestHierarchies covers both layouts, because a lab can try only that of its host.
func TestHierarchies(t *testing.T) {
	for name, c := range map[string]struct {
		mounts, memberships string
		want                []hierarchy
	}{
		"v2 alone": {
			mounts:      "proc /proc proc rw 0 0\ncgroup2 /sys/fs/cgroup cgroup2 rw,nsdelegate 0 0\n",
			memberships: "0::/user.slice/session-1.scope\n",
			want:        []hierarchy{{"/sys/fs/cgroup", "cgroup2", "rw", "/sys/fs/cgroup"}},
		},
		"hybrid": {
			mounts: "tmpfs /sys/fs/cgroup tmpfs ro 0 0\n" +
				"cgroup /sys/fs/cgroup/cpu,cpuacct cgroup rw,cpu,cpuacct 0 0\n" +
				"cgroup /sys/fs/cgroup/systemd cgroup rw,xattr,name=systemd 0 0\n" +
				"cgroup2 /sys/fs/cgroup/unified cgroup2 rw 0 0\n" +
				"cgroup2 /srv/chroot/sys/fs/cgroup/unified cgroup2 rw 0 0\n",
			memberships: "3:cpuset:/\n2:cpu,cpuacct:/ci\n1:name=systemd:/\n0::/job\n",
			want: []hierarchy{
				{"/sys/fs/cgroup/cpu,cpuacct", "cgroup", "cpu,cpuacct", "/sys/fs/cgroup/cpu,cpuacct/ci"},
				{"/sys/fs/cgroup/systemd", "cgroup", "name=systemd", "/sys/fs/cgroup/systemd"},
				{"/sys/fs/cgroup/unified", "cgroup2", "rw", "/sys/fs/cgroup/unified/job"},
			},
		},
	} {
		if got := hierarchies(c.mounts, c.memberships); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
