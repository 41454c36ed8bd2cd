package openssh

import (
	"encoding/base64"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"strings"
	"sync"

	"github.com/berthdev/berth/cluster/object"
)

// Host is a host to log in to.
type Host struct {
	// Destination is [USER@]HOST[:PORT], where HOST may be an alias of the SSH configuration.
	Destination string
	// Key is the public key that the host must have, as in a .pub file. If it is empty, the user's known hosts apply.
	Key string
}

// Names cannot begin like an option. They contain nothing that a shell interprets either, because ssh inserts them
// into a ProxyCommand.
var (
	userForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\w[\w.@+-]{0,254}$`)
	})
	hostForm = sync.OnceValue(func() *regexp.Regexp {
		return regexp.MustCompile(`^\w[\w.+-]{0,254}$`)
	})
	keyTypeForm = regexp.MustCompile(`^(ssh|ecdsa|sk)-[\w.@-]+$`)
)

// ParseHost reads a destination, which a space and a host key may follow.
func ParseHost(text string) (Host, error) {
	destination, key, _ := strings.Cut(strings.TrimSpace(text), " ")
	h := Host{Destination: destination, Key: key}
	return h, h.Check()
}

// String returns the text that ParseHost reads.
func (h Host) String() string { return strings.TrimSpace(h.Destination + " " + h.publicKey()) }

// Check returns an error if the destination or the key is malformed.
func (h Host) Check() error {
	if _, _, _, err := h.Split(); err != nil {
		return err
	}
	if h.Key != "" && h.publicKey() == "" {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "the host key of %s is not an SSH public key", h.Destination)
		e.Hint = `Use the line in /etc/ssh/ssh_host_ed25519_key.pub on that host, which begins with "ssh-ed25519 AAAA".`
		return e
	}
	return nil
}

// Split returns the parts of the destination. The user and the port may be empty.
func (h Host) Split() (user, name, port string, err error) {
	malformed := object.Errorf(object.CodeInvalid, object.Ref{}, "%.100q is not an SSH destination", h.Destination)
	malformed.Hint = "Write HOST, USER@HOST or USER@HOST:PORT. For other options, define an alias in ~/.ssh/config."
	name = strings.TrimPrefix(h.Destination, "ssh://")
	if before, after, ok := strings.CutLast(name, "@"); ok {
		user, name = before, after
		if !userForm().MatchString(user) {
			return "", "", "", malformed
		}
	}
	if before, after, err := net.SplitHostPort(name); err == nil {
		name, port = before, after
		if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
			return "", "", "", malformed
		}
	} else if strings.HasPrefix(name, "[") && strings.HasSuffix(name, "]") {
		name = name[1 : len(name)-1]
	}
	if !isHostName(name) {
		return "", "", "", malformed
	}
	return user, name, port, nil
}

// arguments returns the arguments of ssh that name the host.
func (h Host) arguments() []string {
	user, name, port, _ := h.Split() // ssh refuses the empty name of a malformed destination.
	var args []string
	if user != "" {
		args = append(args, "-l", user)
	}
	if port != "" {
		args = append(args, "-p", port)
	}
	return append(args, "--", name)
}

func isHostName(name string) bool {
	if ip, err := netip.ParseAddr(name); err == nil {
		return ip.Zone() == "" || hostForm().MatchString(ip.Zone())
	}
	return hostForm().MatchString(name)
}

// publicKey returns the key without its comment, or "" if it is missing or malformed.
func (h Host) publicKey() string {
	fields := strings.Fields(h.Key)
	if len(fields) < 2 || strings.Contains(strings.TrimSpace(h.Key), "\n") {
		return ""
	}
	keyType, encoded := fields[0], fields[1]
	key, err := base64.StdEncoding.DecodeString(encoded)
	if err != nil || !keyTypeForm.MatchString(keyType) || !strings.Contains(string(key), keyType) {
		return ""
	}
	return keyType + " " + encoded
}
