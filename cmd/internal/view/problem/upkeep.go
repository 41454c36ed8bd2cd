package problem

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// rebootNotice leaves a weekly job the time to reboot a machine.
const rebootNotice = 7 * 24 * time.Hour

// pendingReboot adds the problem of a node whose system updates have waited too long for a reboot.
func (x *finder) pendingReboot(u *object.NodeUsage) {
	if u.RebootNeeded.IsZero() || x.Now.Sub(u.RebootNeeded) < rebootNotice {
		return
	}
	t := Problem{Health: Pending, Rank: rankWaits, Title: "Node " + u.Node + " needs a reboot", subject: u.Node, sort: "nodes need a reboot",
		Why:  "Its system updates take effect only after a reboot.",
		Ways: []Way{{"Reboot the machines that need it, one at a time", "berth -C machines apply --reboot needed"}}}
	x.since(&t, u.RebootNeeded)
	x.add("node/"+u.Node+aspect+"reboot", t)
}

// expiringToken adds the problem of a token whose clients are about to be refused.
func (x *finder) expiringToken(t object.ExpiringToken) {
	create := fmt.Sprintf("token create --role %s --uses 0 --ttl %.0fh", t.Role, t.Expires.Sub(t.Created).Hours())
	if t.Name != "" {
		create += " --name " + display.ShellWord(t.Name[strings.LastIndex(t.Name, "/")+1:])
	}
	if t.Namespace != "" {
		create += " -n " + t.Namespace
	}
	x.add("token/"+t.ID, Problem{Health: Pending, Rank: rankWaits, Title: "The token " + t.ID + " " + x.expires(t.Expires), TitleIsNews: true,
		Why:  fmt.Sprintf("Clients that use it (%s) are refused from then on.", cmp.Or(t.Comment, t.Name, "role "+string(t.Role))),
		Ways: []Way{{"Create a replacement for its clients", x.command("%s", create)}, {"Then revoke it", x.command("token revoke %s", t.ID)}},
		Look: x.command("token list"), subject: t.ID, sort: "tokens are about to expire"})
}
