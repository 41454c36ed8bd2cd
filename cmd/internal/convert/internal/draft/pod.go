package draft

import (
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// GuessedSize is the size of a volume for which the input has none.
const GuessedSize Text = "10Gi"

var wellKnownPorts = map[int]string{
	22: "ssh", 25: "smtp", 53: "dns", 80: "http", 443: "https", 3000: "http", 3306: "mysql", 5432: "postgres", 5672: "amqp", 6379: "redis",
	8000: "http", 8080: "http", 8443: "https", 27017: "mongodb",
}

// TakePort returns the name of a port block. name is the port's name in the input, if it has one.
func (n *Names) TakePort(name string, port int, protocol string) string {
	if known := wellKnownPorts[port]; name == "" && known != "" && protocol == "tcp" && !n.Has(known) {
		name = known
	}
	if _, err := strconv.Atoi(name); name == "" || err == nil {
		name = protocol + "-" + strconv.Itoa(port)
	}
	return n.Take(Name(name))
}

// SetPort sets the number and the protocol in a port block.
func SetPort(b *Block, port Expr, protocol string) *Block {
	if b.Set("port", port); protocol != "tcp" {
		b.Set("protocol", Literal(protocol))
	}
	return b
}

// Capabilities returns Linux capabilities as Berth writes them.
func Capabilities(names []string) List {
	var out List
	for _, name := range names {
		out = append(out, Literal(strings.TrimPrefix(strings.ToUpper(name), "CAP_")))
	}
	return out
}

var runtimePath = regexp.MustCompile(`(^|/)(docker|podman|containerd|crio)\.sock$|^/var/lib/(docker|kubelet)(/|$)|^/var/log/(pods|containers)(/|$)`)

// IsRuntimePath reports whether a path of the host belongs to Docker or Kubernetes.
func IsRuntimePath(hostPath string) bool { return runtimePath.MatchString(hostPath) }

// IsFileName reports whether a path looks like that of a file: it has an extension other than .d.
func IsFileName(name string) bool {
	ext := path.Ext(name)
	return len(ext) > 2 && len(ext) < 12 && ext != path.Base(name) && strings.ContainsAny(strings.ToLower(ext[1:2]), "abcdefghijklmnopqrstuvwxyz")
}

var privateName = regexp.MustCompile(`(?i)internal|private|tailscale|vpn|\blan\b`)

// IsPrivate reports whether the name of a gateway, ingress class or entry point is that of a private network.
func IsPrivate(name string) bool { return privateName.MatchString(name) }

// PrivateRanges are the addresses of private networks, for services that must not face the Internet.
var PrivateRanges = Strings([]string{"10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16"})

// IsReservedPort reports whether the nodes use a port themselves.
func IsReservedPort(port int) bool { return slices.Contains([]int{22, 7400, 7401, 7410, 8472}, port) }
