package preflight

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/network"
)

func checkSystem(ctx context.Context, n Needs) (r Report) {
	root := os.Geteuid() == 0
	if root {
		r = append(r, Result{Check: checkRoot, Status: OK, Detail: "this is root"})
	} else {
		r = append(r, Result{checkRoot, Problem, "masters and nodes need root", "Run the command again with sudo."})
	}
	if n.Systemd {
		r = append(r, checkSystemd(ctx))
	}
	if n.Containers {
		var u unix.Utsname
		_ = unix.Uname(&u) // it fails only for a wrong pointer
		r = append(r, CheckKernel(unix.ByteSliceToString(u.Release[:])), checkCgroups(cgroupRoot, root))
		privileged := root
		if root { // without it these would only repeat that
			namespaces := inNewNamespaces(checkLinks)
			r, privileged = append(r, namespaces), namespaces.Status == OK
		}
		r = append(r, checkPrograms(ctx, n.Runtime, privileged)...)
		r = append(r, checkBridgeFilter(ctx, bridgeSettings)...)
	}
	r = append(r, checkFeaturePrograms(n.Containers)...)
	for _, x := range n.Ranges {
		r = append(r, checkRange(x))
	}
	return append(r, checkDisk(n.Dir))
}

func checkSystemd(ctx context.Context) Result {
	out, _ := exec.CommandContext(ctx, "systemctl", "is-system-running").Output() // it fails unless the state is "running"
	if state := strings.TrimSpace(string(out)); state == "" || state == "offline" {
		return Result{"systemd", Problem, "systemd is not running", "Use another supervisor, with the commands berth master run and berth node run."}
	}
	return Result{Check: "systemd", Status: OK, Detail: "it is running"}
}

const (
	cgroupRoot   = "/sys/fs/cgroup"
	inContainers = "In a container, start it with --privileged."
)

// checkCgroups checks the control groups that are mounted at a directory.
func checkCgroups(dir string, root bool) Result {
	listed, err := os.ReadFile(filepath.Join(dir, "cgroup.controllers"))
	version, written := "v2", dir
	if err != nil {
		version, written = "v1", filepath.Join(dir, "memory")
	}
	missing := slices.DeleteFunc(slices.Clone(Controllers), func(controller string) bool {
		_, statErr := os.Stat(filepath.Join(dir, controller, "cgroup.procs"))
		return slices.Contains(strings.Fields(string(listed)), controller) || err != nil && statErr == nil
	})
	if len(missing) > 0 {
		return Result{"cgroups", Problem, dir + " lacks the controllers " + strings.Join(missing, ", "),
			"Mount cgroup v2 there, and remove cgroup_disable from the kernel's command line or add cgroup_enable=memory. " + inContainers}
	}
	if err := unix.Access(written, unix.W_OK); root && err != nil {
		return Result{"cgroups", Problem, fmt.Sprintf("cannot write to %s: %v", written, err), inContainers}
	}
	return Result{Check: "cgroups", Status: OK, Detail: version + " with cpu, memory and pids"}
}

// inNewNamespaces runs a check in network and mount namespaces that end with its thread, so that it does not
// change the machine. Programs that the check starts inherit them.
func inNewNamespaces(check func() Result) Result {
	done := make(chan Result, 1)
	go func() {
		runtime.LockOSThread()
		if unix.Gettid() == unix.Getpid() { // The main thread never ends, and /proc/self shows its namespaces.
			defer runtime.UnlockOSThread()
			done <- inNewNamespaces(check)
			return
		}
		if err := unix.Unshare(unix.CLONE_NEWNET | unix.CLONE_NEWNS); err != nil {
			done <- Result{"namespaces", Problem, fmt.Sprintf("cannot create namespaces: %v", err), "Root needs all its capabilities. " + inContainers}
			return
		}
		done <- check()
	}()
	return <-done
}

// checkLinks creates the network devices that a node creates first.
func checkLinks() Result {
	for _, link := range []netlink.Link{
		&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "bridge"}},
		&netlink.Veth{LinkAttrs: netlink.LinkAttrs{Name: "a"}, PeerName: "b"},
	} {
		if err := netlink.LinkAdd(link); err != nil {
			return Result{"namespaces", Problem, fmt.Sprintf("cannot create a %s device: %v", link.Type(), err),
				"Load the kernel module: modprobe " + link.Type() + ". After an upgrade of the kernel, restart the machine. " + inContainers}
		}
	}
	return Result{Check: "namespaces", Status: OK, Detail: "namespaces, bridges and veth pairs can be created"}
}

// InUse returns an error if this machine has an address or a route in a range.
func InUse(p netip.Prefix) error { return network.InUse(p) }

func checkRange(x Range) Result {
	err := InUse(x.Prefix)
	switch wider, hidden := network.WiderRoute(x.Prefix); {
	case err == nil && hidden:
		return Result{"ranges", Warning, fmt.Sprintf("%s is part of the route to %s", x.Prefix, wider), "Make sure that no machine has an address in " + x.Prefix.String() + ", because nodes could not reach it."}
	case err == nil:
		return Result{Check: "ranges", Status: OK, Detail: x.Prefix.String() + " is not in use"}
	case x.Flag == "":
		return Result{"ranges", Problem, err.Error(), "Remove that address or route, or use another machine."}
	}
	return Result{"ranges", Problem, err.Error(), "Choose another range with " + x.Flag + "." + suggestRange(x.Flag)}
}

// suggestRange returns a sentence with a range that is free on this machine, or "". Pods and services get different ones.
func suggestRange(flag string) string {
	for _, text := range map[string][]string{"--pods": {"10.178.0.0/16", "172.28.0.0/16"}, "--services": {"10.179.0.0/16", "172.29.0.0/16"}}[flag] {
		if InUse(netip.MustParsePrefix(text)) == nil {
			return " " + text + " is free on this machine."
		}
	}
	return ""
}

func checkDisk(dir string) Result {
	var s unix.Statfs_t
	at, err := dir, unix.Statfs(dir, &s)
	for (errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission)) && at != filepath.Dir(at) {
		at = filepath.Dir(at)
		err = unix.Statfs(at, &s)
	}
	const fix = "Free some space, extend the disk, or choose another data directory."
	free := object.Bytes(s.Bavail) * object.Bytes(s.Bsize) //nolint:gosec // no disk is that large
	detail := fmt.Sprintf("%s are free for %s", free.Human(), dir)
	switch {
	case err != nil:
		return Result{"disk", Problem, fmt.Sprintf("cannot use %s: %v", dir, err), "Choose another data directory."}
	case s.Flags&unix.ST_RDONLY != 0:
		return Result{"disk", Problem, dir + " is on a read-only file system", "Choose another data directory."}
	case free < LeastDisk:
		return Result{"disk", Problem, "only " + detail + ", and the minimum is " + LeastDisk.Human(), fix}
	case free < enoughDisk:
		return Result{"disk", Warning, "only " + detail, fix}
	}
	return Result{Check: "disk", Status: OK, Detail: detail}
}
