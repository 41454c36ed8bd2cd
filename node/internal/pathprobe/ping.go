package pathprobe

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
)

const (
	// answerTime is how long a test waits. A later answer counts for the next test.
	answerTime = 500 * time.Millisecond
	headers    = ipv4.HeaderLen + 8 // of IP and ICMP
)

// packet is an echo request, whose size includes the headers.
type packet struct {
	to   netip.Addr
	size int
}

// pinger sends echo requests. As for the TCP connections of pods, the kernel fragments them only after a router has
// reported a smaller MTU.
type pinger struct {
	*icmp.PacketConn
	id, round uint16
	buffer    []byte
}

func listen(from netip.Addr) (*pinger, error) {
	c, err := icmp.ListenPacket("ip4:icmp", from.String())
	if err != nil {
		return nil, fmt.Errorf("cannot test the paths to other nodes: %w", err)
	}
	var filter ipv4.ICMPFilter // other packets would fill the buffer between two rounds
	filter.SetAll(true)
	filter.Accept(ipv4.ICMPTypeEchoReply)
	if err := c.IPv4PacketConn().SetICMPFilter(&filter); err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return &pinger{PacketConn: c, id: uint16(rand.Uint32()), buffer: make([]byte, 1<<16)}, nil
}

// exchange sends packets, and returns the size of the largest answer from each address.
func (p *pinger) exchange(packets []packet) map[netip.Addr]int {
	p.round++
	_ = p.SetWriteDeadline(time.Now().Add(answerTime)) // it fails only if the socket is closed
	open, passed := map[packet]bool{}, map[netip.Addr]int{}
	for _, x := range packets {
		request := icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{ID: int(p.id), Seq: int(p.round), Data: make([]byte, x.size-headers)}}
		b, err := request.Marshal(nil)
		if err == nil {
			_, err = p.WriteTo(b, &net.IPAddr{IP: x.to.AsSlice()})
		}
		if err == nil { // a packet without a route is lost like any other
			open[x] = true
		}
	}
	_ = p.SetReadDeadline(time.Now().Add(answerTime))
	for len(open) > 0 {
		n, sender, err := p.ReadFrom(p.buffer)
		if err != nil {
			break
		}
		m, err := icmp.ParseMessage(ipv4.ICMPTypeEchoReply.Protocol(), p.buffer[:n])
		if err != nil {
			continue
		}
		from, _ := netip.AddrFromSlice(sender.(*net.IPAddr).IP.To4())
		echo, ok := m.Body.(*icmp.Echo)
		if !ok || echo.ID != int(p.id) {
			continue
		}
		passed[from] = max(passed[from], headers+len(echo.Data))
		if echo.Seq == int(p.round) {
			delete(open, packet{from, headers + len(echo.Data)})
		}
	}
	return passed
}
