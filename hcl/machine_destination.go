package hcl

import (
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
)

// Neither a host nor a user can begin with a hyphen, which ssh would read as an option. They have no special characters of
// the shell, because a ProxyCommand receives them.
var (
	hostForm = regexp.MustCompile(`^\w[\w.+-]{0,252}$`)
	userForm = regexp.MustCompile(`^\w[\w.@+-]*$`)
)

func isHost(text string) bool {
	address, err := netip.ParseAddr(text)
	return hostForm.MatchString(text) || err == nil && address.Zone() == ""
}

// SplitDestination validates the ssh attribute of a machine. The host may be an alias, and the port may be empty.
func SplitDestination(destination string) (host, port string, _ error) {
	invalid := fmt.Errorf("%.80q is not an SSH destination: write USER@HOST, ssh://USER@HOST:PORT or an alias, and put options into your SSH configuration", destination)
	host, isURL := strings.CutPrefix(destination, "ssh://")
	if at := strings.LastIndex(host, "@"); at >= 0 {
		if !userForm.MatchString(host[:at]) {
			return "", "", invalid
		}
		host = host[at+1:]
	}
	if isURL && strings.Contains(host, ":") {
		var err error
		if host, port, err = net.SplitHostPort(host); err != nil {
			return "", "", invalid
		}
		if number, err := strconv.ParseUint(port, 10, 16); err != nil || number == 0 {
			return "", "", invalid
		}
	}
	if !isHost(host) {
		return "", "", invalid
	}
	return host, port, nil
}
