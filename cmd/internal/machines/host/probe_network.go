package host

import (
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// listener is a listening TCP socket.
type listener struct {
	address netip.AddrPort
	process string // "nginx (process 12)"
	ofBerth bool   // the process belongs to the service of the master or the node
}

// route is an IPv4 route of the main table.
type route struct {
	link   string
	prefix netip.Prefix
}

func parseAddresses(words []string) (list []netip.Addr) {
	for _, word := range words {
		if address, err := netip.ParseAddr(word); err == nil {
			list = append(list, address)
		}
	}
	return list
}

// kernelAddress decodes an address of /proc/net, which consists of little-endian words of four bytes.
func kernelAddress(text string) (netip.Addr, bool) {
	raw, err := hex.DecodeString(text)
	for word := range slices.Chunk(raw, 4) {
		slices.Reverse(word)
	}
	address, ok := netip.AddrFromSlice(raw)
	return address.Unmap(), ok && err == nil
}

// parseRoutes reads /proc/net/route.
func parseRoutes(table string) (list []route) {
	const linkColumn, destinationColumn, maskColumn = 0, 1, 7
	for line := range strings.Lines(table) {
		columns := strings.Fields(line)
		if len(columns) <= maskColumn {
			continue
		}
		destination, hasDestination := kernelAddress(columns[destinationColumn])
		mask, hasMask := kernelAddress(columns[maskColumn])
		if hasDestination && hasMask {
			bits, _ := net.IPMask(mask.AsSlice()).Size()
			list = append(list, route{link: columns[linkColumn], prefix: netip.PrefixFrom(destination, bits)})
		}
	}
	return list
}

// parseListeners joins two sections of probe.sh by the inodes of their sockets.
func parseListeners(sockets, owners string) (list []listener) {
	byInode := map[string]listener{}
	for line := range strings.Lines(owners) {
		var inode, pid, owner, name string
		if _, err := fmt.Sscan(line, &inode, &pid, &owner, &name); err == nil {
			byInode[inode] = listener{process: name + " (process " + pid + ")", ofBerth: owner == "berth"}
		}
	}
	for line := range strings.Lines(sockets) {
		local, inode, _ := strings.Cut(strings.TrimSpace(line), " ")
		hexAddress, hexPort, _ := strings.Cut(local, ":")
		address, ok := kernelAddress(hexAddress)
		port, err := strconv.ParseUint(hexPort, 16, 16)
		l, open := byInode[inode] // a socket without a process was closed during the probe
		if ok && err == nil && open {
			l.address = netip.AddrPortFrom(address, uint16(port))
			list = append(list, l)
		}
	}
	return list
}
