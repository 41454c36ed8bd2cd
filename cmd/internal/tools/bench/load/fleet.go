package load

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

// Mode says what simulated nodes do after they have joined.
type Mode int

// The modes of simulated nodes.
const (
	RegisterOnly Mode = iota // they report their capacity once
	Live                     // they watch their pods, report them, and send heartbeats
	WithNetwork              // they also watch and acknowledge the network
	LikeAgents               // they watch the network with the client of an agent, so each decodes every change
)

// NodesCommand is the argument with which the program has to call ServeNodes.
const NodesCommand = "nodes"

// nodesPerProcess keeps the connections of a process below common limits of open files.
const nodesPerProcess = 2000

// Nodes describes simulated nodes.
type Nodes struct {
	Program      string // the build of this command that runs them; the default is the running one
	Masters      []string
	Token        string
	Mode         Mode
	First, Count int // the nodes are numbered from First on

	CPU   object.CPU    // of each node; the default is 64 cores
	Zone  string        // of all nodes; by default they are spread over three zones
	Delay time.Duration // how long a pod takes to become ready; it takes half as long to stop
}

// Counts is what simulated nodes have done so far.
type Counts struct {
	Joined int
	Ready  int // pods whose readiness the masters have accepted
	// InTime counts the stopped pods that all nodes had removed from their services by then, and Late the others.
	InTime, Late int
	Loads        int // reports with measurements for autoscaling that the masters have accepted
	Unvisited    int // nodes for which the current visit is not complete
}

// request is a message to a child process, which answers each with its Counts.
type request struct{ Visit bool }

// Fleet controls the child processes in which simulated nodes run. The zero value has no nodes.
type Fleet struct{ children []child }

type child struct {
	*lab.Process
	requests *json.Encoder
	answers  *json.Decoder
}

// StartFleet starts nodes, which then join in the background.
func StartFleet(ctx context.Context, bed *lab.Bed, all Nodes) (Fleet, error) {
	var f Fleet
	for first := 0; first < all.Count; first += nodesPerProcess {
		cmd := bed.Command(ctx, cmp.Or(all.Program, lab.Self), NodesCommand)
		in, err := cmd.StdinPipe()
		if err != nil {
			return f, err
		}
		out, err := cmd.StdoutPipe()
		if err != nil {
			return f, err
		}
		p, err := bed.Start(fmt.Sprint("nodes-", all.First+first), cmd)
		if err != nil {
			return f, err
		}
		c, part := child{p, json.NewEncoder(in), json.NewDecoder(out)}, all
		part.First, part.Count = all.First+first, min(nodesPerProcess, all.Count-first)
		if err := c.requests.Encode(part); err != nil {
			return f, err
		}
		f.children = append(f.children, c)
	}
	return f, nil
}

// With returns a fleet that has the nodes of both.
func (f Fleet) With(other Fleet) Fleet { return Fleet{slices.Concat(f.children, other.children)} }

// Kill ends the nodes without notice to the masters.
func (f Fleet) Kill() {
	for _, c := range f.children {
		c.Kill()
	}
}

// Counts returns the sums of all nodes.
func (f Fleet) Counts() (Counts, error) { return f.ask(request{}) }

func (f Fleet) ask(r request) (sum Counts, err error) {
	for _, c := range f.children {
		var n Counts
		if err := errors.Join(c.requests.Encode(r), c.answers.Decode(&n)); err != nil {
			c.Kill()
			return sum, c.Err()
		}
		sum = Counts{sum.Joined + n.Joined, sum.Ready + n.Ready, sum.InTime + n.InTime, sum.Late + n.Late, sum.Loads + n.Loads, sum.Unvisited + n.Unvisited}
	}
	return sum, nil
}

// Await returns when the counts satisfy done. It also returns the latest counts if ctx ends first.
func (f Fleet) Await(ctx context.Context, done func(Counts) bool) (latest Counts, err error) {
	err = lab.Until(ctx, 50*time.Millisecond, func() (bool, error) {
		n, err := f.Counts()
		if err != nil {
			return false, err
		}
		latest = n
		return done(n), nil
	})
	return latest, err
}

// Visit lets each register-only node run until its pods are ready. Only a few nodes run at a time, so a
// visit fills a large cluster much faster than live nodes do, and leaves no load behind.
func (f Fleet) Visit(ctx context.Context) (Counts, error) {
	if _, err := f.ask(request{Visit: true}); err != nil {
		return Counts{}, err
	}
	return f.Await(ctx, func(n Counts) bool { return n.Unvisited == 0 })
}

// Received returns the bytes that the nodes have read from their connections, including the overhead of TLS.
func (f Fleet) Received() (uint64, error) { return f.Processes().BytesRead() }

// Processes returns the processes in which the nodes run.
func (f Fleet) Processes() lab.Group {
	var g lab.Group
	for _, c := range f.children {
		g = append(g, c.PID)
	}
	return g
}
