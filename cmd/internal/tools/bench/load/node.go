package load

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cenkalti/backoff/v7"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/node/fake"
)

// CPUUsage is what each container of a simulated node uses.
const CPUUsage object.CPU = 70

// node is a simulated node with its own certificate and connections. It implements fake.Masters, so that
// it can count what it reports.
type node struct {
	*client.Client
	network network
	config  fake.Config
	live    *fake.Node // nil for a register-only node

	mu    sync.Mutex
	ready map[incarnation]bool
	loads atomic.Int64
}

// incarnation distinguishes pods that have had the same name.
type incarnation struct {
	object.Ref
	created uint64
}

// join gets a certificate for a node and registers it. It retries for a minute, since overloaded masters
// lose their leader.
func join(ctx context.Context, guest *client.Client, all Nodes, number int) (*node, error) {
	name, patience := fmt.Sprintf("n%05d", number), backoff.WithMaxElapsedTime(time.Minute)
	key, csr, err := pki.NewRequest(name, "127.0.0.1")
	if err != nil {
		return nil, err
	}
	joined, err := backoff.Retry(ctx, func() (object.Joined, error) {
		return guest.Join(ctx, object.JoinRequest{Token: all.Token, Role: object.RoleNode, Name: name, CSR: string(csr)})
	}, patience)
	if err != nil {
		return nil, fmt.Errorf("node %s cannot join: %w", name, err)
	}
	identity, err := pki.NewIdentity([]byte(joined.Certificate), key, []byte(joined.CA))
	if err != nil {
		return nil, err
	}
	n := &node{ready: map[incarnation]bool{}}
	if n.Client, err = client.New(client.Config{Addrs: all.Masters, TLS: identity.ClientTLS(pki.RoleMaster, "")}); err != nil {
		return nil, err
	}
	n.network = network{n.Client, &http.Client{Transport: &http.Transport{TLSClientConfig: identity.ClientTLS(pki.RoleMaster, "")}}, all.Masters}
	n.config = fake.Config{
		Name: name, Masters: n, Labels: map[string]string{"zone": cmp.Or(all.Zone, fmt.Sprint("z", number%3))},
		Script: fake.Script{"": {Ready: all.Delay, Stop: all.Delay / 2, Uses: object.Resource{CPU: CPUUsage}}},
		Status: object.NodeStatus{
			CPU: cmp.Or(all.CPU, 64000), Memory: 256 << 30, Pods: 250, Condition: object.NodeReady, Room: map[string]object.Bytes{"default": 1 << 40},
			Attributes: map[string]string{"os": "linux", "arch": "amd64", object.FormatAttribute: strconv.Itoa(object.Format)},
		},
	}
	_, err = backoff.Retry(ctx, func() (object.ReportAnswer, error) {
		return n.Report(ctx, object.Report{Node: name, Status: &n.config.Status, Labels: n.config.Labels})
	}, patience)
	if err != nil {
		return nil, fmt.Errorf("node %s cannot register: %w", name, err)
	}
	return n, nil
}

// start lets the node act as its mode says, until ctx ends.
func (n *node) start(ctx context.Context, mode Mode) {
	if mode == RegisterOnly {
		n.Close()
		return
	}
	switch mode {
	case WithNetwork:
		n.config.Network = n.network
	case LikeAgents:
		n.config.Network = n.Client
	}
	n.live = fake.New(n.config)
	go func() { _ = n.live.Run(ctx) }() // it returns only the error of ctx
}

// Report sends a report, and counts its load and the pods that it declares ready.
func (n *node) Report(ctx context.Context, r object.Report) (object.ReportAnswer, error) {
	answer, err := n.Client.Report(ctx, r)
	if err == nil && r.Load != nil {
		n.loads.Add(1)
	}
	for _, p := range r.Pods {
		if err == nil && p.Status.Ready {
			n.markReady(p.Ref, p.Created)
		}
	}
	return answer, err
}

func (n *node) markReady(pod object.Ref, created uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ready[incarnation{pod, created}] = true
}

func (n *node) addTo(sum *Counts) {
	if n.live != nil {
		inTime, late := n.live.Departures()
		sum.InTime += inTime
		sum.Late += late
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	sum.Ready += len(n.ready)
	sum.Loads += int(n.loads.Load())
}

// visit runs the node until the masters show all its pods as ready.
func (n *node) visit(ctx context.Context) {
	defer n.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	config := n.config
	config.Masters = visitor{n, cancel}
	_ = fake.New(config).Run(ctx) // it returns only the error of ctx
}

// visitor is a node that calls done when its watch shows that all its pods are ready.
type visitor struct {
	*node
	done func()
}

func (v visitor) WatchPods(ctx context.Context, name string, _ uint64, each func(object.WatchEvent) error) error {
	synced, waiting := false, map[object.Ref]bool{}
	return v.node.WatchPods(ctx, name, 0, func(e object.WatchEvent) error {
		delete(waiting, e.Ref)
		if p, ok := e.Object.Object.(*object.Pod); ok && e.Op != object.WatchDelete {
			if p.Status.Ready {
				v.markReady(e.Ref, p.Created) // the visit may end before the report is answered
			} else {
				waiting[e.Ref] = true
			}
		}
		if synced = synced || e.Op == object.WatchSynced; synced && len(waiting) == 0 {
			v.done()
		}
		return each(e)
	})
}
