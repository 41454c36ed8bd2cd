package lab

import (
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/vishvananda/netlink"
)

// Relay delays and drops the packets between the three machines. Unlike netem, it works with every kernel.
type Relay struct {
	lab     *Lab
	device  *os.File
	running sync.WaitGroup

	delivered, dropped int
}

type packet struct {
	data []byte
	due  time.Time
}

// StartRelay delays each packet between the machines of a Switch, so that a round trip takes twice the delay, and drops
// a fraction of them. The paths of the balancer and the client stay as they are.
func (l *Lab) StartRelay(delay time.Duration, loss float64) *Relay {
	l.t.Helper()
	tun := &netlink.Tuntap{
		LinkAttrs: netlink.LinkAttrs{Name: "relay"},
		Mode:      netlink.TUNTAP_MODE_TUN, Flags: netlink.TUNTAP_NO_PI, Queues: 1, NonPersist: true,
	}
	l.check(l.inNamespace(l.network.router, func() error { return netlink.LinkAdd(tun) }))
	r := &Relay{lab: l, device: tun.Fds[0]}
	l.t.Cleanup(r.close)
	queue := make(chan packet, 10000)
	r.running.Go(func() { r.receive(queue, delay, loss) })
	r.running.Go(func() { r.deliver(queue) })
	r.setDetours("add")
	return r
}

// Stop restores the direct paths, and returns the numbers of packets.
func (r *Relay) Stop() (delivered, dropped int) {
	r.setDetours("delete")
	r.close()
	return r.delivered, r.dropped
}

func (r *Relay) close() {
	r.device.Close()
	r.running.Wait()
}

func (r *Relay) setDetours(verb string) {
	for _, from := range r.lab.Machines {
		for _, to := range r.lab.Machines {
			if from != to {
				r.lab.wire("detour", verb, from.Name, from.Address(), to.Address())
			}
		}
	}
}

func (r *Relay) receive(queue chan<- packet, delay time.Duration, loss float64) {
	defer close(queue)
	buffer := make([]byte, 1<<16)
	for {
		n, err := r.device.Read(buffer)
		if err != nil {
			return
		}
		if rand.Float64() < loss {
			r.dropped++
			continue
		}
		queue <- packet{slices.Clone(buffer[:n]), time.Now().Add(delay)}
	}
}

func (r *Relay) deliver(queue <-chan packet) {
	for p := range queue {
		time.Sleep(time.Until(p.due))
		if _, err := r.device.Write(p.data); err == nil {
			r.delivered++
		}
	}
}
