package monitor

import (
	"cmp"

	"github.com/berthdev/berth/cluster/object"
)

var notificationFailed = metric("berth_notification_failed", "1 if the last message or heartbeat of a notification was not delivered.", objectLabels...)

// DeliveryFailure returns why the last message or heartbeat of a notification was not delivered, or "".
func DeliveryFailure(n *object.Notification) string {
	return cmp.Or(n.Status.Failure, n.Status.HeartbeatFailure)
}

func (s Scrape) notifications(out sink) {
	for _, n := range visible[*object.Notification](s, object.KindNotification) {
		out.flag(notificationFailed, DeliveryFailure(n) != "", labelsOf(&n.Meta)...)
	}
}
