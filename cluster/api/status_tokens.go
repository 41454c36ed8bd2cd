package api

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// tokenNotice is how long before its expiry a token is reported.
const tokenNotice = 7 * 24 * time.Hour

// expiringTokens returns the lasting API tokens that expire soon, or have expired and are still listed. Requests leave no
// trace in the state, so such a token counts as used until it is revoked.
func expiringTokens(v *state.Snapshot, now time.Time, visible func(object.Object) bool) (list []object.ExpiringToken) {
	for t := range state.All[*object.Token](v, object.KindToken) {
		lasting := t.Spec.Asks() && t.Spec.Expires.Sub(t.CreatedAt) > tokenNotice+time.Hour
		if lasting && t.Spec.Expires.Sub(now) < tokenNotice && visible(t) {
			list = append(list, object.ExpiringToken{ID: t.Name, Role: t.Spec.Role, Name: t.Spec.Name, Namespace: t.Spec.Namespace,
				Comment: t.Spec.Comment, Created: t.CreatedAt, Expires: t.Spec.Expires})
		}
	}
	slices.SortFunc(list, func(a, b object.ExpiringToken) int { return a.Expires.Compare(b.Expires) })
	return list
}
