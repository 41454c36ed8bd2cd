package problem

import (
	"github.com/berthdev/berth/cluster/monitor"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/internal/survey"
)

// notification adds the problem of a notification whose messages or heartbeats do not arrive.
func (x *finder) notification(n *object.Notification) {
	why := monitor.DeliveryFailure(n)
	if why == "" {
		return
	}
	key, what := n.Ref().String(), "messages"
	if n.Status.Failure == "" {
		key, what = key+aspect+"heartbeat", "heartbeats"
	}
	x.add(key, Problem{
		Health: Failing, Rank: rankFailing, Delay: heartbeatDelay, Title: survey.Called(n.Ref()) + " cannot deliver its " + what, Why: why,
		Ways: []Way{{"Test it", x.command("notification test -n %s %s", n.Namespace, n.Name)}},
	})
}
