package consensus

import (
	"context"
	"net"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/internal/claim"
	"github.com/berthdev/berth/cluster/object"
)

// A copy of a master's disk has its name, its certificate and an old state of its log. If both ran, one member could
// vote twice, and forget entries that it has acknowledged. The member is the process that responds at the address in
// the membership. Another process with its name is accepted only if none does, because the master has then moved.

// holderPatience is how many election timeouts a member has to respond before another process may take its place.
const holderPatience = 5

// identify returns the greeting of the master at an address, and the host from which this one reaches it.
func (n *Node) identify(ctx context.Context, address raft.ServerAddress, own greeting) (other greeting, source string, err error) {
	ctx, cancel := context.WithTimeout(ctx, holderPatience*n.config.ElectionTimeout)
	defer cancel()
	conn, err := n.streams.open(ctx, address)
	if err != nil {
		return greeting{}, "", err
	}
	defer conn.Close()
	other, err = exchangeGreetings(ctx, conn, own)
	return other, hostOf(conn.LocalAddr()), err
}

// anonymous returns a greeting that claims no name, so that its receiver responds without checks of its own.
func (n *Node) anonymous() greeting { return greeting{Group: n.group.ID} }

// recordedAddress returns the address of a member in the membership.
func (n *Node) recordedAddress(name raft.ServerID) (raft.ServerAddress, bool) {
	for _, s := range n.members() {
		if s.ID == name {
			return s.Address, true
		}
	}
	return "", false
}

// passedCheck is a greeting that was no duplicate of the member at an address.
type passedCheck struct {
	greeting greeting
	address  raft.ServerAddress
}

// checkUnique returns an error if a greeting from a source host has the name of another running process.
func (n *Node) checkUnique(other greeting, source string) error {
	address, isMember := n.recordedAddress(other.Name)
	check := passedCheck{other, address}
	last, _ := n.checked.Load(other.Name)
	if !isMember || last == check || other == n.greeting() {
		return nil
	}
	holder := n.greeting()
	if other.Name != holder.Name {
		holder, _, _ = n.identify(n.life, address, n.anonymous()) // without a response, the master has moved
	}
	if holder.conflictsWith(other) {
		err := errDuplicate(holder, other, source)
		n.config.Logger.Warn(err.Error())
		return err
	}
	n.checked.Store(other.Name, check)
	return nil
}

// checkOwnAddress returns an error if this master is already running at its address in the membership. It is the only
// check for the copy of a single master, which would otherwise lead a second cluster with the same backup stores.
func (n *Node) checkOwnAddress() error {
	self := n.greeting()
	address, isMember := n.recordedAddress(self.Name)
	if !isMember || n.streams == nil {
		return nil
	}
	holder, source, err := n.identify(n.life, address, self)
	if err == nil && holder.conflictsWith(self) {
		return errDuplicate(holder, self, source)
	}
	return nil
}

// checkMove returns an error if a member asks for a new address while it is still running at the former one.
func (n *Node) checkMove(ctx context.Context, name raft.ServerID, to raft.ServerAddress) error {
	from, isMember := n.recordedAddress(name)
	if !isMember || from == to || n.streams == nil {
		return nil
	}
	other, _, err := n.identify(ctx, to, n.anonymous())
	if err != nil { // masters before format 3 do not greet
		other = greeting{Group: n.group.ID, Name: name, Address: to}
	}
	return n.checkUnique(other, "")
}

// acceptRefusal stops this master, which another one has found to be a duplicate. If it has a leader, the other
// master's membership is outdated instead, and it continues.
func (n *Node) acceptRefusal(message string) error {
	err := &object.Error{Code: object.CodeConflict, Reason: object.ReasonDuplicateIdentity, Message: message}
	if !n.running.Load() {
		return err
	}
	if _, leader := n.raft.LeaderWithID(); leader == "" {
		n.fail(err)
	}
	return err
}

// conflictsWith reports whether two greetings are from different processes of the same member.
func (g greeting) conflictsWith(other greeting) bool {
	sameMember := g.Group == other.Group && g.Name == other.Name
	sameProcess := g.Process == other.Process && g.Address == other.Address
	return sameMember && !sameProcess
}

func errDuplicate(holder, second greeting, source string) error {
	_, holderAPI := splitAddress(holder.Address)
	_, secondAPI := splitAddress(second.Address)
	return claim.Duplicate(object.RoleMaster, string(holder.Name), holderAPI, claim.Locate(secondAPI, source))
}

func hostOf(address net.Addr) string {
	host, _, _ := net.SplitHostPort(address.String())
	return host
}
