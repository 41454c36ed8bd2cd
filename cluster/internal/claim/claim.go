package claim

import (
	"fmt"
	"net"
	"regexp"
	"sync"

	"github.com/berthdev/berth/cluster/object"
)

// Header carries the claim of an agent in each of its requests. Agents before format 5 send none.
const Header = "Berth-Machine"

// Since is the format from which the state records the holders.
const Since = 5

// Claim is what an agent says about itself.
type Claim struct {
	Machine object.NodeMachine
	Process string // random for each start of the agent
}

// Encode returns the value of Header.
func (c Claim) Encode() string {
	return fmt.Sprintf("%s,%s,%s,%s", c.Machine.Address, c.Machine.Boot, c.Machine.Hardware, c.Process)
}

// encoded matches the value of Header. Later releases may append fields.
var encoded = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^([\w.:%\[\]-]{1,300}),(\w{1,64}),([\w:]{0,64}),(\w{1,64})(?:,|$)`)
})

// Decode returns the claim in the header of a request that has arrived from a source host.
func Decode(header, source string) (Claim, error) {
	fields := encoded().FindStringSubmatch(header)
	if fields == nil {
		return Claim{}, object.Errorf(object.CodeInvalid, object.Ref{}, "the header %s must have the form ADDRESS,BOOT,HARDWARE,PROCESS; check the node's --advertise", Header)
	}
	machine := object.NodeMachine{Address: fields[1], Source: source, Boot: fields[2], Hardware: fields[3]}
	return Claim{Machine: machine, Process: fields[4]}, nil
}

// Holder returns the machine that has a node's identity. For an agent before format 5, only its address is known.
func Holder(n *object.Node) object.NodeMachine {
	if n.Status.Machine.Boot == "" {
		return object.NodeMachine{Address: n.Status.Address}
	}
	return n.Status.Machine
}

// IsFrom reports whether the claim comes from the holder, which may have been rebooted or have a new address. A
// machine on which both have changed cannot be distinguished from a copy.
func (c Claim) IsFrom(holder object.NodeMachine) bool {
	m := c.Machine
	if holder.Boot == "" || m.Boot == "" {
		return holder.Address == "" || holder.Address == m.Address
	}
	samePlace := m.Address == holder.Address && m.Source == holder.Source && m.Hardware == holder.Hardware
	return samePlace || m.Boot == holder.Boot
}

// Updates reports whether a claim of the holder has news for the state. The source alone does not count, because a
// machine can reach each master from another address.
func (c Claim) Updates(holder object.NodeMachine) bool {
	holder.Source = c.Machine.Source
	return c.Machine.Boot != "" && c.Machine != holder
}

// Locate returns the address of a machine for messages. A copy can advertise the address of its original, so it adds
// the source host if that differs.
func Locate(address, source string) string {
	host, _, _ := net.SplitHostPort(address)
	if source == "" || source == host {
		return address
	}
	return fmt.Sprintf("%s (which advertises %s)", source, address)
}

// Duplicate returns the error for the second running machine with the identity of a node or master.
func Duplicate(role object.Role, name, holder, second string) *object.Error {
	return &object.Error{
		Code:    object.CodeConflict,
		Reason:  object.ReasonDuplicateIdentity,
		Message: fmt.Sprintf("%s %s is already running at %s, so a second machine with its identity at %s was refused", role, name, holder, second),
	}
}

// Refusal returns the error for a claim to a node that another machine holds.
func (c Claim) Refusal(n *object.Node, verdict Verdict) *object.Error {
	h := Holder(n)
	holder, second := Locate(h.Address, h.Source), Locate(c.Machine.Address, c.Machine.Source)
	if verdict == Refuse {
		return Duplicate(object.RoleNode, n.Name, holder, second)
	}
	return &object.Error{
		Code:    object.CodeConflict,
		Reason:  object.ReasonIdentityInUse,
		Message: fmt.Sprintf("node %s may still be running at %s, so the machine at %s has to wait", n.Name, holder, second),
	}
}
