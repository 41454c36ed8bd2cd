package planner

import (
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// checkCredentials finds secrets that checks send as credentials and that will not exist. It only
// warns of them in rollbacks and restores: these run no checks and must not be refused for one.
func (c *check) checkCredentials(p *object.Plan) {
	severity := object.SeverityError
	if p.Back() {
		severity = object.SeverityWarning
	}
	for i := range p.Changes {
		x := p.Changes[i].Ref
		for _, k := range object.Credentials(p.Changes[i].After.Object) {
			effect, user := "the check cannot be measured", k.SecretKey.String()
			switch x.Kind {
			case object.KindNotification:
				effect, user = "no message can be sent", "the notification"
			case object.KindIngress:
				effect, user = "no certificate can be ordered", "the dns block"
			}
			s, ok := c.after.Get(k.Secret).(*object.Secret)
			if !ok {
				c.report(severity, x, k.Path, "No such secret", "There is no secret %s in the namespace %s, and %s. Create it, or remove %s.", k.Secret.Name, x.Namespace, effect, user)
				continue
			}
			if lacks := object.LacksText(s, k.Key); lacks != "" {
				c.report(severity, x, k.Path, "No such key", "The secret %s %s, and %s. Add it, or remove %s.", k.Secret.Name, lacks, effect, user)
			}
		}
	}
}

// usedByChecksOnly reports whether an object needs a secret for its checks and nothing else.
func usedByChecksOnly(o object.Object, secret object.Ref) bool {
	return o.Ref().Kind.Rolls() && slices.ContainsFunc(object.Credentials(o), func(k object.Credential) bool { return k.Secret == secret }) &&
		!slices.Contains(object.TemplateOf(o).ReadRefs(o.Ref().Namespace), secret)
}

// describeCheckUsers names the workloads whose checks send a secret as credentials: its change
// restarts none of them.
func (d *differ) describeCheckUsers(secret object.Ref) string {
	by := d.checkUsers[secret]
	if len(by) == 0 {
		return ""
	}
	return "; checks of " + strings.Join(by, ", ") + " use it from their next measurement"
}

// describePulls says what the change of a secret does if pods pull their images with it.
func (d *differ) describePulls(secret object.Ref) string {
	for r := range d.v.Readers(secret, object.KindTemplate) {
		if t, ok := state.Find[*object.Template](d.v, r); ok && t.Spec.OnlyPullsWith(secret) {
			return "; nodes use it from their next pull"
		}
	}
	return ""
}
