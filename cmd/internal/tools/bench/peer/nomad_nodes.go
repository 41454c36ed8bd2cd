package peer

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"github.com/berthdev/berth/cmd/internal/tools/bench/load"
)

// Register adds nodes that only register, by the calls that a Nomad client makes.
func (n *Nomad) Register(ctx context.Context, nodes int) error {
	var leader string
	answer, err := n.call(ctx, http.MethodGet, "status/leader", "")
	if err != nil {
		return err
	}
	if err := json.Unmarshal(answer, &leader); err != nil {
		return err
	}
	var introduction struct{ JWT string }
	if answer, err = n.call(ctx, http.MethodPost, "acl/identity/client-introduction-token", "{}"); err != nil {
		return err
	}
	if err := json.Unmarshal(answer, &introduction); err != nil {
		return err
	}
	return load.Each(ctx, nodes, func(i int) error { return register(ctx, leader, introduction.JWT, i) })
}

// nomadRequest has the fields of Nomad's requests Node.Register and Node.UpdateStatus that are needed here.
type nomadRequest struct {
	Region, AuthToken string
	Node              *nomadNode `codec:",omitempty"`
	NodeID, Status    string     `codec:",omitempty"`
}

type nomadNode struct {
	ID, SecretID, Name, Datacenter, NodePool, Status string

	Attributes    map[string]string
	NodeResources struct {
		Networks   []nomadNetwork
		Processors struct{ Topology nomadTopology }
		Memory     struct{ MemoryMB int }
		Disk       struct{ DiskMB int }
	}
}

type nomadNetwork struct{ Mode string }

type nomadTopology struct {
	Nodes     []byte
	Distances [][]byte
	Cores     []nomadCore
}

type nomadCore struct {
	Grade                 bool
	BaseSpeed, GuessSpeed int
}

// newNomadNode returns a node with the capacity of Berth's simulated nodes.
func newNomadNode(number int) *nomadNode {
	n := &nomadNode{
		ID: fmt.Sprintf("%08d-0000-0000-0000-000000000000", number), SecretID: fmt.Sprintf("%08d-0000-0000-0000-000000000001", number),
		Name: fmt.Sprintf("n%05d", number), Datacenter: "dc1", NodePool: "default", Status: "ready",
		Attributes: map[string]string{"kernel.name": "linux", "nomad.version": "1.11.3", "driver.exec": "1"},
	}
	r := &n.NodeResources
	r.Networks = []nomadNetwork{{"host"}}
	r.Processors.Topology = nomadTopology{Nodes: []byte{0}, Distances: [][]byte{{10}}, Cores: []nomadCore{{true, 64000, 64000}}}
	r.Memory.MemoryMB, r.Disk.DiskMB = 256<<10, 1<<20
	return n
}

// register speaks net/rpc with MessagePack, which the first byte of a connection selects.
func register(ctx context.Context, server, token string, number int) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	if _, err := conn.Write([]byte{1}); err != nil {
		return err
	}
	var handle codec.MsgpackHandle
	out, in := codec.NewEncoder(conn, &handle), codec.NewDecoder(bufio.NewReader(conn), &handle)
	call := func(method string, body nomadRequest) error {
		var header struct{ Error string }
		if err := errors.Join(out.Encode(struct{ ServiceMethod string }{method}), out.Encode(body), in.Decode(&header)); err != nil {
			return fmt.Errorf("%s: %w", method, err)
		}
		if header.Error != "" {
			return fmt.Errorf("%s: %s", method, header.Error)
		}
		return in.Decode(new(struct{}))
	}
	node := newNomadNode(number)
	if err := call("Node.Register", nomadRequest{Region: "global", AuthToken: token, Node: node}); err != nil {
		return err
	}
	return call("Node.UpdateStatus", nomadRequest{Region: "global", AuthToken: node.SecretID, NodeID: node.ID, Status: "ready"})
}
