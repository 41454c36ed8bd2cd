package kubernetes

import (
	"regexp"
	"slices"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// serviceVariable matches a use of a variable that the kubelet sets for each service, in a manifest or a shell script.
var serviceVariable = regexp.MustCompile(`\$[({]?(([A-Z0-9_]+)_SERVICE_(HOST|PORT))\b`)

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
		for _, m := range serviceVariable.FindAllStringSubmatch(text.Peek(), -1) {
			variable, name, part := m[1], strings.ToLower(strings.ReplaceAll(m[2], "_", "-")), m[3]
			s := e.services[id{"Service", e.w.namespace, name}]
			if s == nil || len(s.ports) == 0 {
				continue
			}
			if _, isSet := e.lookup(variable); isSet {
				continue
			}
			if part == "HOST" {
				e.set(variable, draft.Literal(s.Name))
			} else {
				e.set(variable, draft.Text(draft.Int(s.ports[0].number)))
			}
		}
	}
}
