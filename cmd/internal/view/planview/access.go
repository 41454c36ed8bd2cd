package planview

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// grantsAccess reports whether an object may give access to something. It lists the kinds that cannot, so that a new
// kind is shown.
func grantsAccess(o object.Object) bool {
	switch o := o.(type) {
	case object.Workload, *object.Service, *object.ConfigMap, *object.Secret, *object.PersistentVolume:
		return len(openings(o)) > 0
	}
	return true
}

// openings describes the ports that an object opens outside the cluster, and its access to machines and to the API.
func openings(o object.Object) (found []string) {
	if backup, ok := o.(*object.Backup); ok {
		return []string{"uses the store " + backup.Spec.Store()}
	}
	for _, path := range object.Reaches(o) {
		found = append(found, "has host access through "+path)
	}
	switch o := o.(type) {
	case object.Workload:
		if t := o.Template(); t != nil && t.Identity {
			found = append(found, "has an identity for the API")
		}
	case *object.Service:
		for _, port := range o.Spec.Ports {
			if o.Spec.Type == "node_port" {
				found = append(found, fmt.Sprintf("opens its port %d outside the cluster, on every node", port.Port))
			}
		}
	case *object.Ingress:
		clients := "everyone outside the cluster"
		if len(o.Spec.Allow) > 0 {
			clients = phrase.Names(o.Spec.Allow)
		}
		for _, port := range o.Spec.Ports {
			found = append(found, fmt.Sprintf("opens service.%s to %s, on port %d", port.Service, clients, port.Port))
		}
	case *object.Grant:
		found = append(found, fmt.Sprintf("gives %s the right %s in %s", phrase.Names(o.Spec.To), o.Spec.May, phrase.Names(o.Spec.Namespaces)))
	}
	return found
}

// accessRules are the kinds whose whole purpose is to decide who has access, and accessFields are such fields of other kinds.
var (
	accessRules  = []object.Kind{object.KindNetworkPolicy, object.KindGrant, object.KindIdentityProvider, object.KindPolicy}
	accessFields = []string{"allow", "deny", "basic_auth", "cors", "isolate", "access", "allow_from", "trusted_proxies"}
)

// accessChanges describes what a plan opens, and then which rules of access it changes.
func (p *printer) accessChanges(plan *object.Plan) []string {
	var opened, changed []string
	for i := range plan.Changes {
		c := &plan.Changes[i]
		subject, had := c.Address+p.namespace(c.Ref), openings(c.Before.Object)
		added := slices.DeleteFunc(openings(c.After.Object), func(x string) bool { return slices.Contains(had, x) })
		for _, text := range added {
			opened = append(opened, subject+" "+text)
		}
		if rule := changedRule(c); rule != "" && len(added) == 0 {
			changed = append(changed, subject+" "+rule)
		}
	}
	for _, x := range plan.Forecast.Reach {
		name := reachNames([]object.ReachChange{x})
		switch from, to := name(x.From), name(x.To); {
		case x.Allowed && from != to:
			changed = append(changed, from+" can newly connect to "+to)
		case !x.Allowed && !x.New:
			changed = append(changed, from+" can no longer connect to "+to)
		}
	}
	return append(opened, slices.Compact(changed)...)
}

// changedRule says how a change affects the rules of access, or returns "".
func changedRule(c *object.PlannedChange) string {
	policy, isPolicy := c.After.Object.(*object.NetworkPolicy)
	switch isRule := slices.Contains(accessRules, c.Ref.Kind); {
	case isRule && c.After.IsZero():
		return "is destroyed"
	case isPolicy && (c.Before.IsZero() || len(c.Fields) > 0):
		return admitted(policy)
	case isRule && c.Before.IsZero():
		return "is created"
	case isRule && len(c.Fields) > 0:
		return "changes " + c.Fields[0].Path
	}
	for _, f := range c.Fields {
		for name := range strings.SplitSeq(f.Path, ".") {
			if name, _, _ = strings.Cut(name, "["); slices.Contains(accessFields, name) {
				return fmt.Sprintf("changes %s from %s to %s", f.Path, briefValue(f.Before), briefValue(f.After))
			}
		}
	}
	return ""
}

// admitted says which incoming connections a network policy allows.
func admitted(policy *object.NetworkPolicy) string {
	if !policy.Spec.Isolates("ingress") {
		return "restricts only outgoing connections"
	}
	var peers []string
	for _, rule := range policy.Spec.Ingress {
		if len(rule.From) == 0 {
			return "admits everyone"
		}
		for i := range rule.From {
			peers = append(peers, describePeer(&rule.From[i]))
		}
	}
	return "admits " + cmp.Or(phrase.Names(peers), "no client")
}

func describePeer(peer *object.PolicyPeer) string {
	switch {
	case peer.Nodes:
		return "the nodes"
	case peer.CIDR != "":
		return peer.CIDR
	}
	text := "all pods"
	if len(peer.Selector) > 0 {
		text = "pods with " + phrase.Labels(peer.Selector)
	}
	switch {
	case len(peer.Namespaces) > 0:
		return text + " in " + phrase.Names(peer.Namespaces)
	case len(peer.NamespaceSelector) > 0:
		return text + " in namespaces with " + phrase.Labels(peer.NamespaceSelector)
	}
	return text + " in its namespace"
}
