package daemon

import (
	"fmt"
	"net"
	"os"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

func Listen(address, flag string) (net.Listener, error) {
	l, err := net.Listen("tcp", address)
	if err != nil {
		return nil, &object.Error{Code: object.CodeUnavailable, Message: fmt.Sprintf("cannot listen on %s: %v", address, err), Hint: "Choose another address with " + flag + "."}
	}
	return l, nil
}

// Advertised returns the host by which others reach a listener.
func Advertised(listen string) (string, error) {
	host, _, err := net.SplitHostPort(listen)
	if err != nil {
		return "", &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q is not HOST:PORT", listen)}
	}
	if !Everywhere(host) {
		return host, nil
	}
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	for _, ipv4 := range []bool{true, false} {
		for _, a := range addrs {
			n, ok := a.(*net.IPNet)
			usable := ok && n.IP.IsGlobalUnicast() && !IsFloating(n.IP)
			if usable && (n.IP.To4() != nil) == ipv4 {
				return n.IP.String(), nil
			}
		}
	}
	return "", &object.Error{Code: object.CodeInvalid, Message: "this machine has no address that others can reach", Hint: "Set one with --advertise."}
}

// Everywhere reports whether a listener at the host accepts connections for all addresses of this
// machine.
func Everywhere(host string) bool {
	ip := net.ParseIP(host)
	return host == "" || ip != nil && ip.IsUnspecified()
}

// OnHost returns the host with the port of a listener.
func OnHost(host, listen string) string {
	_, port, err := net.SplitHostPort(listen)
	if err != nil {
		return listen
	}
	return net.JoinHostPort(host, port)
}

// Identify completes the name and the advertised host of a master or node that listens on an address. The
// defaults are the hostname, and the host by which others reach the listener.
func Identify(name, advertise *string, listen string) (err error) {
	if *name == "" {
		if *name, err = os.Hostname(); err != nil {
			return err
		}
	}
	if err = pki.CheckName(*name); err == nil && *advertise == "" {
		*advertise, err = Advertised(listen)
	}
	return err
}
