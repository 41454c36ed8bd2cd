package compose

import (
	"cmp"
	"maps"
	"net"
	"path"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

func isEveryAddress(ip string) bool { return ip == "" || net.ParseIP(ip).IsUnspecified() }

// hostAddress returns the address of the host to which Docker binds a port of a service.
func (c *converter) hostAddress(service, port *input.Node) string {
	networks := []string{"default"}
	if own := service.Get("networks").Entries(); len(own) > 0 {
		networks = strings.Fields(keysOf(own, " "))
	}
	address := port.Get("host_ip").Text()
	for _, name := range networks {
		address = cmp.Or(address, c.root.Get("networks", name, "driver_opts", "com.docker.network.bridge.host_binding_ipv4").Text())
	}
	return strings.Trim(address, "[]")
}

// readStaticFile reads Traefik's own configuration if a mount has it. That file replaces the arguments.
func (c *converter) readStaticFile(t *traefik, mount *input.Node) {
	source, target := under(c.Dir, mount.Get("source").Peek()), path.Clean(mount.Get("target").Peek())
	isStatic := func(name string) bool {
		return name == t.values["configfile"] || slices.Contains([]string{"traefik.yml", "traefik.yaml", "traefik.toml"}, path.Base(name))
	}
	if !isStatic(target) && target != "/etc/traefik" && target != path.Dir(t.values["configfile"]) {
		return
	}
	f, err := readFiles(source)
	if err != nil {
		t.guard = mount
		return
	}
	for _, e := range f.entries {
		if f.directory && !isStatic(path.Join(target, e.key)) {
			continue
		}
		parsed, err := input.Parse(e.data, e.key)
		if err != nil || len(parsed.Documents) != 1 || !parsed.Documents[0].Is(input.Mapping) {
			t.guard = mount
			return
		}
		clear(t.values)
		parsed.Documents[0].Walk(func(n *input.Node) {
			if name := strings.ToLower(n.Path()); strings.HasPrefix(name, "entrypoints.") || strings.HasPrefix(name, "providers.") {
				t.values[name] = n.Peek()
			}
		})
	}
}

// findEntryPoints records the entry points of a Traefik service, and which of them everyone can reach.
func (c *converter) findEntryPoints(t *traefik, service *input.Node) {
	addresses := map[string]string{}
	for _, option := range slices.Sorted(maps.Keys(t.values)) {
		switch keys := strings.Split(option, "."); {
		case len(keys) < 3 || keys[0] != "entrypoints":
		case keys[2] == "address":
			addresses[keys[1]] = t.values[option]
		case keys[2] == "asdefault" && t.values[option] != "false":
			t.defaults = append(t.defaults, keys[1])
		case len(keys) > 3 && keys[3] == "tls" && t.values[option] != "false":
			t.secure = append(t.secure, keys[1])
			if keys[len(keys)-1] == "options" { // They may ask for client certificates.
				t.guard = service
			}
		}
	}
	if len(addresses) == 0 {
		addresses["http"] = ":80"
	}
	if len(t.defaults) == 0 {
		t.defaults = slices.DeleteFunc(slices.Sorted(maps.Keys(addresses)), func(name string) bool { return name == "traefik" })
	}
	published := map[string]string{}
	for _, p := range service.Get("ports").Items() {
		if isEveryAddress(c.hostAddress(service, p)) && p.Get("protocol").Peek() != "udp" && c.known(p) != nil {
			published[p.Get("target").Peek()] = p.Get("published").Peek()
		}
	}
	t.public = map[string]string{}
	for name, address := range addresses {
		if host, port, err := net.SplitHostPort(strings.TrimSuffix(address, "/tcp")); err == nil && isEveryAddress(host) {
			if t.public[name] = published[port]; service.Get("network_mode").Peek() == "host" {
				t.public[name] = port
			}
		}
	}
}

// entryPoints returns the public entry points of a router. None is known if the project has no Traefik.
func (t *traefik) entryPoints(router *labelTree) []string {
	if t == nil {
		return nil
	}
	names := strings.FieldsFunc(strings.ToLower(router.at("entrypoints").label.Peek()), func(r rune) bool { return r == ',' || r == ' ' })
	if len(names) == 0 {
		names = slices.Clone(t.defaults)
	}
	return slices.DeleteFunc(names, func(name string) bool { return t.public[name] == "" })
}
