package lab

import (
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// Relay delays and drops the packets between the three machines. Unlike netem, it works with every kernel.
type Relay struct {
	lab     *Lab
	device  *os.File
	running sync.WaitGroup

	delivered, dropped int
	lateness           time.Duration // the most that the host has added to the delay of a packet
}

type packet struct {
	data []byte
	due  time.Time
}

// StartRelay delays each packet between the machines of a Switch, so that a round trip takes twice the delay, and drops
// a fraction of them. The paths of the balancer and the client stay as they are.
func (l *Lab) StartRelay(delay time.Duration, loss float64) *Relay {
	l.t.Helper()
	r := l.newRelay(l.network.router, delay, loss)
	r.setDetours("add")
	return r
}

func (l *Lab) newRelay(router string, delay time.Duration, loss float64) *Relay {
	l.t.Helper()
	r := &Relay{lab: l}
	l.check(l.inNamespace(router, r.createDevice))
	l.t.Cleanup(r.close)
	queue := make(chan packet, 10000)
	r.running.Go(func() { r.receive(queue, delay, loss) })
	r.running.Go(func() { r.deliver(queue) })
	return r
}

// createDevice adds the TUN device "relay", which exists until its file is closed.
func (r *Relay) createDevice() error {
	request, err := unix.NewIfreq("relay")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		return os.NewSyscallError("open /dev/net/tun", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil {
		return errors.Join(err, unix.Close(fd))
	}
	r.device = os.NewFile(uintptr(fd), "relay") // Go can poll it only after the ioctl
	return nil
}

// Stop restores the direct paths, and returns the numbers of packets.
func (r *Relay) Stop() (delivered, dropped int) {
	r.setDetours("delete")
	r.close()
	r.lab.t.Logf("The load of the host has added up to %s to the delay of the relay.", r.lateness.Round(time.Millisecond))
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
		r.lateness = max(r.lateness, time.Since(p.due))
		if _, err := r.device.Write(p.data); err == nil {
			r.delivered++
		}
	}
}
