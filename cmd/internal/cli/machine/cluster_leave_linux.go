package machine

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
	"github.com/berthdev/berth/cmd/internal/daemon/noded"
)

// leaving is one run of berth cluster leave.
type leaving struct {
	*ClusterLeaveCmd
	s       *cli.Session
	cluster string         // its ID
	admin   *client.Client // nil if the members are left as they are
}

// Run gives up roles. The master goes first, because the cluster may refuse that. Its keys go last, because a
// repeated run needs them to remove the node.
func (c *ClusterLeaveCmd) Run(s *cli.Session) error {
	if err := requireRoot(); err != nil {
		return err
	}
	l := &leaving{ClusterLeaveCmd: c, s: s, cluster: c.membership().Cluster}
	master, node := l.givesUp(object.RoleMaster), l.givesUp(object.RoleNode)
	if !master && !node {
		fmt.Fprintln(s.Stdout, "This machine has no role to give up.")
		return os.RemoveAll(c.requestFile())
	}
	if err := l.approve(master, node); err != nil {
		return err
	}
	if !c.Local && !l.isCopy() {
		if cl, err := l.connect(); err == nil {
			defer cl.Close()
			l.admin = cl
		}
	}
	if master {
		if err := l.retireMaster(); err != nil {
			return err
		}
	}
	if node {
		if err := l.leaveAsNode(); err != nil {
			return err
		}
	}
	if master {
		if err := l.forgetLogins(); err != nil {
			return err
		}
		if err := l.erase(object.RoleMaster, l.master().Erase); err != nil {
			return err
		}
	}
	if len(c.Roles) == 0 { // an apply names the roles, and updates the rules itself
		if err := (&portGuard{settings: c.Settings}).remove(s.Ctx); err != nil {
			return err
		}
	}
	return os.RemoveAll(c.requestFile())
}

// givesUp reports whether a role is chosen, and the machine has anything of it.
func (l *leaving) givesUp(role object.Role) bool {
	if len(l.Roles) > 0 && !slices.Contains(l.Roles, string(role)) {
		return false
	}
	if role == object.RoleNode && l.DestroyData && l.node().HasVolumes() {
		return true
	}
	return l.service(role).configured() || pathExists(l.files(role).Dir) || l.isLeaving(role)
}

// isCopy reports whether the masters have refused this machine as a copy of another, whose membership must stay.
func (l *leaving) isCopy() bool {
	return slices.ContainsFunc(machineRoles, func(role object.Role) bool { return daemon.WasDuplicate(l.dataOf(role)) })
}

func (l *leaving) nameOf(role object.Role) string {
	if id, err := l.files(role).Identity(); err == nil {
		return id.Name()
	}
	return l.service(role).value("--name")
}

func (l *leaving) master() *masterd.Config { return &masterd.Config{Data: l.dataOf(object.RoleMaster)} }

func (l *leaving) node() *noded.Config {
	run := l.service(object.RoleNode)
	return &noded.Config{
		Data:             l.dataOf(object.RoleNode),
		State:            cmp.Or(run.value("--state"), "/run/berth"), // as in the unit
		ContainerdSocket: run.value("--containerd-socket"),
		Runtime:          run.value("--runtime"),
	}
}

func (l *leaving) approve(master, node bool) error {
	if l.AutoApprove {
		return nil
	}
	var effects []string
	if master {
		effects = append(effects, "The master's keys, state and snapshots will be deleted.")
	}
	if node {
		effects = append(effects, "The node's pods will be stopped, so drain it first. Its keys, images and logs will be deleted.")
	}
	if node && l.DestroyData {
		effects = append(effects, "The data of its volumes will be lost.")
	}
	return l.s.Confirm("Leave the cluster?", strings.Join(effects, " "))
}

// connect returns an administrator's client on a master. Elsewhere, it needs a login to the machine's cluster.
func (l *leaving) connect() (*client.Client, error) {
	if config, err := loginRoot(l.s, l.master().Data, false); err == nil {
		config.Addrs = append(config.Addrs, client.Addresses(l.service(object.RoleMaster).value("--join"))...)
		return client.New(config)
	}
	node, err := l.files(object.RoleNode).Identity()
	if err != nil {
		return nil, err
	}
	if pin, err := client.Pin(l.s.Flags.Cluster, l.s.Environ); err != nil || pin != node.CAHash() {
		return nil, errors.New("there is no login to this machine's cluster")
	}
	return l.s.Connect()
}

// begin records that a role is being given up, and keeps its service from starting at the next boot.
func (l *leaving) begin(role object.Role) error {
	if err := os.MkdirAll(l.dataOf(role), 0o700); err != nil {
		return err
	}
	if err := os.WriteFile(l.leavingFile(role), nil, 0o600); err != nil {
		return err
	}
	return l.service(role).control(l.s.Ctx, "disable")
}

// erase deletes the files of a role. Its flags go last, because they say where the others are.
func (l *leaving) erase(role object.Role, eraseData func() error) error {
	if err := eraseData(); err != nil {
		return err
	}
	if err := os.Remove(l.leavingFile(role)); err != nil {
		return err
	}
	_ = syscall.Rmdir(l.dataOf(role)) // only if it is empty
	if err := os.RemoveAll(l.service(role).file()); err != nil {
		return err
	}
	fmt.Fprintf(l.s.Stdout, "This machine is no longer a %s.\n", role)
	return nil
}

func (l *leaving) leaveAsNode() error {
	node, name := l.node(), l.nameOf(object.RoleNode)
	if err := l.begin(object.RoleNode); err != nil {
		return err
	}
	fmt.Fprintln(l.s.Stdout, "Stopping the node and its pods.")
	if err := l.service(object.RoleNode).halt(l.s.Ctx); err != nil {
		return err
	}
	if err := node.Dismantle(l.s.Ctx); err != nil {
		return fmt.Errorf("cannot remove the node's containers and network: %w", err)
	}
	if err := l.removeNode(name); err != nil {
		fmt.Fprintf(l.s.Stdout, "Node %s was not removed from the cluster: %v. If it is still listed, run this on a machine with a login: berth node remove %[1]s\n", name, err)
	}
	if node.HasVolumes() && !l.DestroyData {
		fmt.Fprintf(l.s.Stdout, "The data of its volumes stays in %s.\n", node.VolumeDir())
	}
	if err := systemNeedrestart.forgetNode(); err != nil {
		return err
	}
	return l.erase(object.RoleNode, func() error { return node.Erase(l.DestroyData) })
}

// removeNode ends the membership of the stopped node, unless the cluster would then forget data that still exists.
func (l *leaving) removeNode(name string) error {
	if name == "" {
		return nil // it has left before
	}
	if l.admin == nil {
		return errors.New("only this machine was cleaned up")
	}
	n, err := client.Get[*object.Node](l.s.Ctx, l.admin, object.Ref{Kind: object.KindNode, Name: name})
	if object.IsCode(err, object.CodeNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	d, err := dependentsOf(l.s, l.admin, name, false)
	if err != nil {
		return err
	}
	if len(d.Lost) > 0 && !l.DestroyData {
		return errors.New("it has the data of " + strings.Join(d.described(), ", "))
	}
	return l.admin.RemoveNode(l.s.Ctx, d.Request(n, true))
}
