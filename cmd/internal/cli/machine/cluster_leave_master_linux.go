package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/daemon/masterd"
)

// ownMasterPatience is how long the master on this machine may take to list the members.
const ownMasterPatience = 3 * time.Second

const destroyClusterHint = "To delete it anyway, with its keys and snapshots, add --destroy-cluster."

// retireMaster ends the master's membership and stops it. If the cluster needs the master, nothing changes.
func (l *leaving) retireMaster() error {
	hasJoined := l.files(object.RoleMaster).Joined() || l.master().HasLog()
	running := l.service(object.RoleMaster).active(l.s.Ctx) // an edited unit can have its data elsewhere
	if (hasJoined || running) && !l.isLeaving(object.RoleMaster) {
		if err := l.releaseMaster(); err != nil {
			if !l.DestroyCluster {
				return err
			}
			l.admin = nil // no majority will be left to remove the node
		}
	}
	if err := l.begin(object.RoleMaster); err != nil {
		return err
	}
	return l.service(object.RoleMaster).control(l.s.Ctx, "stop")
}

// releaseMaster returns nil once the cluster can do without this master.
func (l *leaving) releaseMaster() error {
	name := l.nameOf(object.RoleMaster)
	if l.Local || l.isCopy() {
		return l.releaseLocally(name)
	}
	err := errors.New("its keys or root's client configuration cannot be read")
	if l.admin != nil {
		err = l.admin.RemoveMaster(l.s.Ctx, name)
	}
	if err == nil || object.IsCode(err, object.CodeNotFound) {
		return nil
	}
	e := object.Errorf(object.CodeOf(err), object.Ref{}, "cannot remove master %s: %w", name, err)
	e.Hint = "Nothing was deleted. Bring back a majority of the masters. If this one has already been removed, add --local."
	if refusal, ok := errors.AsType[*object.Error](err); ok && refusal.Code == object.CodeInvalid {
		e.Hint = refusal.Hint + " " + destroyClusterHint
	}
	return e
}

// releaseLocally decides with what this master knows. It stops the master to read its log.
func (l *leaving) releaseLocally(name string) error {
	run := l.service(object.RoleMaster)
	running := run.active(l.s.Ctx)
	if running && isNeeded(name, l.listMasters()) {
		return &object.Error{Code: object.CodeGuard, Message: "the cluster has no majority without master " + name,
			Hint: "Remove it from the members first: berth master remove " + name + ". " + destroyClusterHint}
	}
	if err := run.control(l.s.Ctx, "stop"); err != nil {
		return err
	}
	alone, err := l.master().IsAlone()
	if err == nil && !alone {
		return nil
	}
	refusal := &object.Error{Code: object.CodeGuard, Message: "master " + name + " is the only one", Hint: destroyClusterHint}
	if err != nil {
		refusal.Message = fmt.Sprintf("master %s may be the only one: %v", name, err)
	}
	if running {
		return cmp.Or(run.control(l.s.Ctx, "start"), error(refusal))
	}
	return refusal
}

// listMasters returns the members, or none if this master has no leader.
func (l *leaving) listMasters() []object.Master {
	id, err := l.files(object.RoleMaster).Identity()
	if err != nil {
		return nil
	}
	cl, err := client.New(client.Config{Addrs: client.Addresses(masterd.Address(l.master().Data)), TLS: id.ClientTLS(pki.RoleMaster, ""), Patience: -1})
	if err != nil {
		return nil
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(l.s.Ctx, ownMasterPatience)
	defer cancel()
	masters, _ := cl.Masters(ctx)
	return masters
}

// isNeeded reports whether the majority is lost if a master stops and stays a member.
func isNeeded(name string, masters []object.Master) bool {
	voters, others := 0, 0
	for _, m := range masters {
		if m.Voter {
			voters++
		}
		if m.Voter && m.Alive && m.Name != name {
			others++
		}
	}
	return slices.ContainsFunc(masters, isVoter(name)) && others <= voters/2
}
