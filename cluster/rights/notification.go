package rights

import (
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// forNotifications returns the missing right for a change of a notification, or one that changes or uses its secret.
func (x *View) forNotifications(c *object.PlannedChange, verb string) *Missing {
	if c.Ref.Kind == object.KindNotification {
		return x.Need(c.Ref, verb, administer, "the masters send the problems of all namespaces to its URL")
	}
	for n := range state.All[*object.Notification](x.v, object.KindNotification, state.InNamespace(c.Ref.Namespace)) {
		for _, ref := range append(secretsUsedBy(c.After.Object), c.Ref) {
			if ref == n.SecretRef() {
				return x.Need(c.Ref, verb, administer, "the secret "+ref.Name+" has the URL of a notification")
			}
		}
	}
	return nil
}
