package kubernetes

import (
	"cmp"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// usedVariable matches a use of a variable in a manifest or a shell script. The longest that the kubelet sets for a
// service has two names of 63 characters.
var usedVariable = regexp.MustCompile(`\$[({]?([A-Z0-9_]{1,140})\b`)

// linkServices sets those variables of services that a container's command or environment uses.
func (e *environment) linkServices(container *input.Node) {
	if e.spec.Get("enableServiceLinks").False() {
		return
	}
	texts := slices.Concat(container.Get("command").Items(), container.Get("args").Items())
	for _, n := range container.Get("env").Items() {
		texts = append(texts, n.Get("value"))
	}
	for _, text := range texts {
		for _, m := range usedVariable.FindAllStringSubmatch(text.Peek(), -1) {
			value, isLink := e.serviceLink(m[1])
			if !isLink {
				continue
			}
			if _, isSet := e.lookup(m[1]); !isSet {
				e.set(m[1], draft.Literal(value))
			}
		}
	}
}

// serviceLink returns the value of a variable that the kubelet sets for a service. The name of that service can end at
// any underscore.
func (e *environment) serviceLink(variable string) (string, bool) {
	words := strings.Split(variable, "_")
	for i := 1; i < len(words); i++ {
		s := e.services[id{"Service", e.w.namespace, strings.ToLower(strings.Join(words[:i], "-"))}]
		if s == nil {
			continue
		}
		if value, found := s.links()[strings.Join(words[i:], "_")]; found {
			return value, true
		}
	}
	return "", false
}

// links returns the kubelet's variables for a service, without their prefix. Its DNS name stands for its address.
func (s *service) links() map[string]string {
	links := map[string]string{}
	for i, port := range s.ports {
		number, protocol := strconv.Itoa(port.number), cmp.Or(port.protocol, "tcp")
		url := protocol + "://" + s.Name + ":" + number
		if i == 0 {
			links["SERVICE_HOST"] = s.Name
			links["SERVICE_PORT"] = number
			links["PORT"] = url
		}
		if name := port.node.Get("name").Peek(); name != "" {
			links["SERVICE_PORT_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))] = number
		}
		prefix := "PORT_" + number + "_" + strings.ToUpper(protocol)
		links[prefix] = url
		links[prefix+"_PROTO"] = protocol
		links[prefix+"_PORT"] = number
		links[prefix+"_ADDR"] = s.Name
	}
	return links
}
