package network

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netlink/nl"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"github.com/berthdev/berth/node/dump"
)

// podInterface is the name of the interface inside a pod.
const podInterface = "eth0"

// Config configures a node's pod network.
type Config struct {
	// Dir stores the assigned addresses. It also determines the names of the interfaces, so that
	// several nodes can run on one machine.
	Dir   string
	Range netip.Prefix // addresses for pods, IPv4
	// Cluster has the ranges of all pods and services, which nothing else on this machine may use.
	// Optional.
	Cluster []netip.Prefix
	MTU     int // default: that of the interface with the default route
}

// Network is the pod network of one node. Its methods can be called concurrently.
type Network struct {
	cfg    Config
	tag    string // part of the names of interfaces
	bridge string

	mu      sync.Mutex // guards ipam, and is held while that writes to the disk
	ipam    *allocator
	pathMTU atomic.Int64 // size limit for packets of pods that leave the node; 0: the link's
	link    int          // index of the bridge
	h       *netlink.Handle
}

// Open creates the bridge, or takes over the existing one, and enables forwarding. It needs
// CAP_NET_ADMIN.
func Open(c Config) (*Network, error) {
	dir, err := filepath.Abs(c.Dir)
	if err != nil {
		return nil, err
	}
	c.Dir = dir
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	ipam, err := openAllocator(filepath.Join(dir, leaseFile), c.Range, time.Now)
	if err != nil {
		return nil, err
	}
	n := &Network{cfg: c, ipam: ipam, tag: Tag(dir)}
	n.bridge = "berth-" + n.tag // 12 characters of the 15 allowed
	if n.h, err = netlink.NewHandle(unix.NETLINK_ROUTE); err != nil {
		return nil, fmt.Errorf("netlink: %w", err)
	}
	if n.cfg.MTU == 0 {
		n.cfg.MTU = n.defaultMTU()
	}
	if err := n.checkRanges(); err != nil {
		n.h.Close()
		return nil, err
	}
	if err := n.ensureBridge(); err != nil {
		n.h.Close()
		return nil, fmt.Errorf("bridge %s: %w", n.bridge, err)
	}
	if err := sysctl("net/ipv4/ip_forward", "1"); err != nil {
		n.h.Close()
		return nil, err
	}
	return n, nil
}

// Tag returns the part that makes the names of interfaces unique on a machine, derived from the
// directory of a node's network.
func Tag(dir string) string {
	if abs, err := filepath.Abs(dir); err == nil {
		dir = abs
	}
	sum := sha256.Sum256([]byte(dir))
	return hex.EncodeToString(sum[:])[:6]
}

// Close frees the resources of the process; pods keep their network.
func (n *Network) Close() { n.h.Close() }

// Range returns the range from which pods get their addresses.
func (n *Network) Range() netip.Prefix { return n.ipam.r }

// Gateway returns the node's own address in the pod network.
func (n *Network) Gateway() netip.Addr { return n.ipam.gateway().Addr() }

// Bridge returns the name of the bridge.
func (n *Network) Bridge() string { return n.bridge }

// SetPathMTU sets the size limit for packets that leave the node, for pods that are attached from
// now on; 0 is the limit of the link. Pods on one node always use the link's own limit, since a
// bridge silently drops larger packets. Existing pods learn of a lower limit from the node when
// they first send a larger packet.
func (n *Network) SetPathMTU(mtu int) {
	n.pathMTU.Store(int64(mtu))
}

// defaultMTU returns the MTU of the interface with the default route; 1500 if there is none.
func (n *Network) defaultMTU() int {
	routes, err := mainRoutes(n.h)
	if err != nil {
		return 1500
	}
	for _, r := range routes {
		if r.Dst == nil || r.Dst.IP.IsUnspecified() {
			if l, err := n.h.LinkByIndex(r.LinkIndex); err == nil && l.Attrs().MTU > 0 {
				return l.Attrs().MTU
			}
		}
	}
	return 1500
}

func (n *Network) ensureBridge() error {
	gw := n.ipam.gateway()
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = n.bridge, n.cfg.MTU
	// A bridge without a hardware address of its own uses that of a port. The address would change
	// when that port is removed, and the pods' ARP caches would be wrong.
	attrs.HardwareAddr = mac(gw.Addr())
	err := n.h.LinkAdd(&netlink.Bridge{LinkAttrs: attrs})
	if err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	l, err := n.h.LinkByName(n.bridge)
	if err != nil {
		return err
	}
	if _, ok := l.(*netlink.Bridge); !ok {
		return fmt.Errorf("an interface of this name exists and is a %s; remove it", l.Type())
	}
	have, err := addresses(n.h, l)
	if err != nil {
		return err
	}
	want := ipNet(gw)
	found := false
	for _, a := range have {
		if a.IPNet.String() == want.String() {
			found = true
		} else if err := n.h.AddrDel(l, &a); err != nil { // of an earlier range of the node
			return err
		}
	}
	if !found {
		if err := n.h.AddrAdd(l, &netlink.Addr{IPNet: want}); err != nil && !errors.Is(err, unix.EEXIST) {
			return fmt.Errorf("address %s: %w", gw, err)
		}
	}
	if err := n.h.LinkSetUp(l); err != nil {
		return err
	}
	n.link = l.Attrs().Index
	return nil
}

// mac derives a hardware address from an IPv4 address, so that stale ARP entries stay valid when an
// address is reused.
func mac(a netip.Addr) net.HardwareAddr {
	b := a.As4()
	return net.HardwareAddr{0x0a, 0x58, b[0], b[1], b[2], b[3]}
}

func ipNet(p netip.Prefix) *net.IPNet {
	return &net.IPNet{IP: p.Addr().AsSlice(), Mask: net.CIDRMask(p.Bits(), 32)}
}

// port returns the name of the host's end of a pod's veth pair.
func (n *Network) port(pod string) string {
	sum := sha256.Sum256([]byte(n.cfg.Dir + "\x00" + pod))
	return "bv" + n.tag + hex.EncodeToString(sum[:])[:7] // 15 characters
}

// Attach gives the network namespace at path an address, a default route and a loopback interface,
// and returns the address. A pod that is attached already keeps its address.
func (n *Network) Attach(pod, path string) (netip.Addr, error) {
	n.mu.Lock()
	addr, err := n.ipam.assign(pod)
	n.mu.Unlock()
	if err != nil {
		return netip.Addr{}, err
	}
	if err := n.attach(n.port(pod), addr, path); err != nil {
		return netip.Addr{}, fmt.Errorf("network of the pod: %w", errors.Join(err, n.Detach(pod)))
	}
	return addr, nil
}

func (n *Network) attach(name string, addr netip.Addr, path string) error {
	ns, err := netns.GetFromPath(path)
	if err != nil {
		return fmt.Errorf("namespace %s: %w", path, err)
	}
	defer ns.Close()
	inside, err := netlink.NewHandleAt(ns, unix.NETLINK_ROUTE)
	if err != nil {
		return fmt.Errorf("namespace %s: %w", path, err)
	}
	defer inside.Close()
	if n.attached(inside, name, addr) {
		return nil
	}
	if l, err := n.h.LinkByName(name); err == nil { // left by an interrupted attempt
		if err := deleteLink(n.h, l); err != nil {
			return err
		}
	}
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = name, n.cfg.MTU
	veth := &netlink.Veth{LinkAttrs: attrs, PeerName: podInterface, PeerNamespace: netlink.NsFd(ns), PeerHardwareAddr: mac(addr)}
	if err := n.h.LinkAdd(veth); err != nil {
		return fmt.Errorf("veth pair: %w", err)
	}
	host, err := n.h.LinkByName(name)
	if err != nil {
		return err
	}
	if err := disableIPv6(n.h, host); err != nil {
		return err
	}
	if err := n.h.LinkSetMasterByIndex(host, n.link); err != nil {
		return fmt.Errorf("cannot attach the interface to the bridge: %w", err)
	}
	// If a pod reaches itself through a service, packets return through the port that they came
	// from.
	if err := n.h.LinkSetHairpin(host, true); err != nil {
		return fmt.Errorf("hairpin: %w", err)
	}
	if err := n.h.LinkSetUp(host); err != nil {
		return err
	}
	return n.configure(inside, addr)
}

// disableIPv6 prevents the kernel from assigning an IPv6 address to a link when it comes up. Pods
// have only IPv4 addresses, and each such address causes a dozen packets (duplicate address
// detection, group reports, router solicitations) that the bridge sends to every other pod of the
// node.
func disableIPv6(h *netlink.Handle, l netlink.Link) error {
	err := h.LinkSetIP6AddrGenMode(l, nl.IN6_ADDR_GEN_MODE_NONE)
	if errors.Is(err, unix.EAFNOSUPPORT) { // the kernel does not support IPv6
		return nil
	}
	return err
}

// configure sets up the pod's end.
func (n *Network) configure(inside *netlink.Handle, addr netip.Addr) error {
	lo, err := inside.LinkByName("lo")
	if err != nil {
		return err
	}
	if err := inside.LinkSetUp(lo); err != nil {
		return err
	}
	eth, err := inside.LinkByName(podInterface)
	if err != nil {
		return err
	}
	if err := disableIPv6(inside, eth); err != nil {
		return err
	}
	own := ipNet(netip.PrefixFrom(addr, n.ipam.r.Bits()))
	if err := inside.AddrAdd(eth, &netlink.Addr{IPNet: own}); err != nil {
		return fmt.Errorf("address %s: %w", addr, err)
	}
	if err := inside.LinkSetUp(eth); err != nil {
		return err
	}
	route := &netlink.Route{LinkIndex: eth.Attrs().Index, Gw: n.Gateway().AsSlice(), MTU: int(n.pathMTU.Load())}
	if err := inside.RouteAdd(route); err != nil {
		return fmt.Errorf("default route: %w", err)
	}
	return nil
}

// attached reports whether both ends are as Attach has configured them.
func (n *Network) attached(inside *netlink.Handle, name string, addr netip.Addr) bool {
	host, err := n.h.LinkByName(name)
	if err != nil || host.Attrs().MasterIndex != n.link {
		return false
	}
	eth, err := inside.LinkByName(podInterface)
	if err != nil {
		return false
	}
	have, err := addresses(inside, eth)
	return err == nil && slices.ContainsFunc(have, func(a netlink.Addr) bool { return a.IP.Equal(addr.AsSlice()) })
}

// Address returns the pod's address, if it has one.
func (n *Network) Address(pod string) (netip.Addr, bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	a, ok := n.ipam.byPod[pod]
	return a, ok
}

// Adopt records the address of a running pod that an earlier process has attached.
func (n *Network) Adopt(pod string, addr netip.Addr) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.ipam.reserve(pod, addr) {
		return fmt.Errorf("address %s belongs to another pod or is not in the range %s", addr, n.ipam.r)
	}
	return n.ipam.save()
}

// Detach frees the pod's address. The kernel deletes the veth pair together with the pod's
// namespace.
func (n *Network) Detach(pod string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if !n.ipam.release(pod) {
		return nil
	}
	return n.ipam.save()
}

// Retain frees the addresses of all pods that are not listed, and removes ports without a pod.
func (n *Network) Retain(pods []string) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	ports := map[string]bool{}
	for _, p := range pods {
		ports[n.port(p)] = true
	}
	freed := false
	for pod := range n.ipam.byPod {
		if !slices.Contains(pods, pod) {
			n.ipam.release(pod)
			freed = true
		}
	}
	if err := n.removePorts(func(name string) bool { return !ports[name] }); err != nil {
		return err
	}
	if freed {
		return n.ipam.save()
	}
	return nil
}

func (n *Network) removePorts(which func(name string) bool) error {
	links, err := dump.Whole(n.h.LinkList)
	if err != nil {
		return err
	}
	for _, l := range links {
		a := l.Attrs()
		if a.MasterIndex == n.link && l.Type() == "veth" && which(a.Name) {
			if err := deleteLink(n.h, l); err != nil {
				return err
			}
		}
	}
	return nil
}

// deleteLink deletes a link unless it has vanished since it was looked up. The kernel deletes the veth
// pairs of a closed namespace in the background, so that can happen at any moment.
func deleteLink(h *netlink.Handle, l netlink.Link) error {
	if err := h.LinkDel(l); err != nil && !errors.Is(err, unix.ENODEV) {
		return fmt.Errorf("cannot remove %s: %w", l.Attrs().Name, err)
	}
	return nil
}

// Purge removes the ports, the bridge and the file with the addresses.
func (n *Network) Purge() error {
	n.mu.Lock()
	defer n.mu.Unlock()
	if err := n.removePorts(func(string) bool { return true }); err != nil {
		return err
	}
	if l, err := n.h.LinkByName(n.bridge); err == nil {
		if err := deleteLink(n.h, l); err != nil {
			return err
		}
	}
	return errors.Join(os.RemoveAll(n.ipam.path), os.RemoveAll(spare(n.ipam.path)))
}
