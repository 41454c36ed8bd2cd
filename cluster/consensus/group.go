package consensus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
)

// A recovery starts a new Raft group, whose masters may have the names, the addresses and the CA of the former
// ones. Neither terms nor certificates keep the groups apart: a former leader would adopt a higher term, and a
// former master can issue itself a certificate. So the masters of a recovered group begin each connection with a
// greeting that names the group, and accept no connection without one.
//
// group is stored beside the log's directory, as raft.group for raft.
type group struct {
	// ID is the history with which the group began. It is empty for a cluster's first group.
	ID object.History `json:"id,omitempty"`
	// ReplacedBy is a later group that this master has met.
	ReplacedBy object.History `json:"replaced_by,omitempty"`
}

func groupFile(dir string) string { return filepath.Clean(dir) + ".group" }

func readGroup(dir string) (*group, error) {
	g := &group{}
	b, err := os.ReadFile(groupFile(dir))
	if dir == "" || errors.Is(err, fs.ErrNotExist) {
		return g, nil
	}
	if err == nil {
		err = json.Unmarshal(b, g)
	}
	if err != nil {
		e := object.Errorf(object.CodeInternal, object.Ref{}, "cannot read %s: %w", groupFile(dir), err)
		e.Hint = "Nothing was changed. Copy the file from another master."
		return nil, e
	}
	return g, nil
}

// openGroup returns the group of a master that may start.
func openGroup(dir string) (*group, error) {
	g, err := readGroup(dir)
	if err == nil && g.ReplacedBy != "" {
		err = errReplaced(g.ReplacedBy)
	}
	return g, err
}

func (g group) write(dir string) error {
	b, err := json.Marshal(g)
	if err != nil {
		return err
	}
	return durable.Replace(groupFile(dir), append(b, '\n'))
}

// IsJoining reports whether the master of a Disk storage has its certificate, and has stored nothing yet.
func IsJoining(dir string) bool {
	m, err := readMembership(dir)
	return err == nil && m.State == memberNew
}

// JoinGroup records the group of the masters that a master without a log is about to join. dir is that of Disk.
func JoinGroup(dir string, id object.History) error {
	if id == "" {
		return nil
	}
	return group{ID: id}.write(dir)
}

// Group returns the history with which this master's Raft group began.
func (n *Node) Group() object.History { return n.group.ID }

func errReplaced(by object.History) error {
	e := object.Errorf(object.CodeForbidden, object.Ref{}, "this master is no longer a member: the cluster was recovered without it at %s", by.Began().Format(time.RFC3339))
	e.Hint = "Its data is unchanged. To use this machine as a master again, move its data directory away, and join it with a new token (berth token create --role master)."
	return e
}

// MeetGroup compares the group of another master with this one's. If that group has replaced this one, this master
// fails, and does not start again: with others of its group it could elect a leader that nodes would follow.
func (n *Node) MeetGroup(id object.History) error {
	if id == n.group.ID {
		return nil
	}
	if id < n.group.ID {
		return errors.New("the other master belongs to the cluster as it was before its recovery")
	}
	err := errReplaced(id)
	if dir := n.config.Storage.dir; dir != "" {
		if unsaved := (group{ID: n.group.ID, ReplacedBy: id}).write(dir); unsaved != nil {
			err = errors.Join(err, unsaved)
		}
	}
	n.fail(err)
	return err
}

// greetingByte begins a greeting, and neither a call nor a message of Raft.
const greetingByte = 'G'

// greeting introduces a master to another, which responds with its own.
type greeting struct {
	Group   object.History     `json:"group,omitempty"`
	Name    raft.ServerID      `json:"name"`
	Address raft.ServerAddress `json:"address"`
	// Process is random for each start of a master. It is empty before format 5.
	Process string `json:"process,omitempty"`
	// Refusal is set in the response to a duplicate, and says where the member is running.
	Refusal string `json:"refusal,omitempty"`
}

func (n *Node) greeting() greeting {
	return greeting{Group: n.group.ID, Name: raft.ServerID(n.config.ID), Address: joinAddress(n.config.RaftAddress, n.config.APIAddress), Process: n.process}
}

// greet exchanges greetings on a new connection.
func (n *Node) greet(ctx context.Context, conn net.Conn) error {
	other, err := exchangeGreetings(ctx, conn, n.greeting())
	if err != nil {
		return err
	}
	if other.Refusal != "" {
		return n.acceptRefusal(other.Refusal)
	}
	if err := n.MeetGroup(other.Group); err != nil {
		return err
	}
	return n.meet(other, conn)
}

// exchangeGreetings sends a greeting, and returns the response.
func exchangeGreetings(ctx context.Context, conn net.Conn, own greeting) (greeting, error) {
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	if _, err := conn.Write([]byte{greetingByte}); err != nil {
		return greeting{}, err
	}
	if err := writeCall(conn, own); err != nil {
		return greeting{}, err
	}
	other, err := readGreeting(conn)
	if err != nil {
		return greeting{}, fmt.Errorf("the other master does not say which Raft group it belongs to: %w", err)
	}
	return other, nil
}

// meet notes where another master of this group is, or returns an error if it is a duplicate.
func (n *Node) meet(other greeting, conn net.Conn) error {
	if err := n.checkUnique(other, hostOf(conn.RemoteAddr())); err != nil {
		return err
	}
	n.noteAddress(other.Name, other.Address)
	return nil
}

// readGreeting reads one line byte by byte, so that it consumes nothing that follows.
func readGreeting(r io.Reader) (g greeting, err error) {
	line, next := make([]byte, 0, 256), make([]byte, 1)
	for next[0] != '\n' && len(line) < callSize {
		if _, err := io.ReadFull(r, next); err != nil {
			return g, err
		}
		line = append(line, next[0])
	}
	return g, json.Unmarshal(line, &g)
}

// greetedListener returns connections that handle the greeting when they are first read.
type greetedListener struct {
	net.Listener
	node *Node
}

func (l greetedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &greetedConn{startedConn: startedConn{Conn: conn}}
	c.admit = sync.OnceValue(func() error { return l.node.admit(&c.startedConn) })
	return c, nil
}

type greetedConn struct {
	startedConn
	admit func() error
}

func (c *greetedConn) Read(b []byte) (int, error) {
	if err := c.admit(); err != nil {
		return 0, err
	}
	return c.startedConn.Read(b)
}

// admit responds to the greeting of an accepted connection, and returns an error unless it is from a master
// of this group that is no duplicate.
func (n *Node) admit(c *startedConn) error {
	first := make([]byte, 1)
	if _, err := io.ReadFull(c.Conn, first); err != nil {
		return err
	}
	if first[0] != greetingByte {
		c.first = first
		return n.MeetGroup("")
	}
	other, err := readGreeting(c.Conn)
	if err != nil {
		return err
	}
	if other.Group < n.group.ID {
		n.config.Logger.Warn("refused a master that was a member before the cluster was recovered", "master", other.Name, "from", c.RemoteAddr().String())
	}
	response := n.greeting()
	var duplicate error
	if other.Group == n.group.ID {
		duplicate = n.meet(other, c.Conn)
	}
	if duplicate != nil {
		response.Refusal = duplicate.Error()
	}
	if err := writeCall(c.Conn, response); err != nil {
		return err
	}
	return errors.Join(duplicate, n.MeetGroup(other.Group))
}
