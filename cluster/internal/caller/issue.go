package caller

import (
	"fmt"
	"net/url"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// MayIssue checks whether an identity may issue credentials: tokens, and certificates for a join, a
// login or a renewal. Credentials never outlive the temporary ones with which they were issued, and
// temporary ones never lead to the cluster's keys. It returns when the new ones have to expire;
// zero: the issuer sets no limit. permanent means a person's certificate that can be renewed, or a
// token for one.
func (i Identity) MayIssue(role object.Role, permanent bool) (until time.Time, err error) {
	if !i.Temporary() {
		return time.Time{}, nil
	}
	const hint = "This needs a certificate of your own; see: berth cert list"
	switch {
	case role == object.RoleMaster:
		return until, &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("a master gets the cluster's keys, and %s has temporary credentials", i.Author()), Hint: hint}
	case permanent:
		return until, &object.Error{Code: object.CodeForbidden, Message: "a token with a limited number of uses is for a certificate that is renewed, and its maker has temporary credentials", Hint: hint}
	case i.Session.Until.IsZero():
		return until, &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("it is not known when the credentials of %s expire", i.Author()), Hint: hint}
	}
	return i.Session.Until, nil
}

// RequirePermanent refuses an action that could lead to permanent credentials if the identity has
// temporary ones.
func (i Identity) RequirePermanent(what string) error {
	if !i.Temporary() {
		return nil
	}
	return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("%s has temporary credentials and cannot %s, because that could lead to permanent ones", i.Author(), what),
		Hint: "This needs a certificate of your own; see: berth cert list"}
}

// LimitLifetime limits a token's lifetime to that of its maker's credentials.
func (i Identity) LimitLifetime(req *object.TokenRequest, ttl time.Duration, now time.Time) (time.Duration, error) {
	person := req.Role != object.RoleNode && req.Role != object.RoleMaster
	until, err := i.MayIssue(req.Role, person && req.Uses != 0)
	if err != nil || until.IsZero() {
		return ttl, err
	}
	left := until.Sub(now)
	if req.TTL == 0 || !person { // machines join at once, however long they may
		return min(ttl, left), nil
	}
	if ttl > left {
		return 0, &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("a token that %s makes expires with the credentials of its maker, at %s, and cannot live for %s", i.Author(), brief.Time(until), req.TTL),
			Hint: "Leave ttl out, or create it with a certificate instead."}
	}
	return ttl, nil
}

// makerAnnotation has the identity that created a token.
const makerAnnotation = "berth/maker"

// maxMakers limits how many tokens can each be created with the one before.
const maxMakers = 8

// MakerOf returns the identity that created a token; false for tokens of earlier releases.
func MakerOf(t *object.Token) (Identity, bool) {
	text, ok := t.Annotations[makerAnnotation]
	if !ok {
		return Identity{}, false
	}
	v, err := url.ParseQuery(text)
	if err != nil {
		return Identity{}, false
	}
	who := Identity{Role: object.Role(v.Get("role")), Name: v.Get("name"), Session: readSession(text)}
	who.byToken = who.Session.Token != ""
	return who, true
}

// AsMaker returns the annotations of a token that the identity creates, for MakerOf. They omit the expiry
// of a certificate that can be renewed, since that may be before the token's.
func (i Identity) AsMaker() map[string]string {
	x := i.Session
	if !i.Temporary() {
		x.Until = time.Time{}
	}
	v := x.values()
	v.Set("role", string(i.Role))
	v.Set("name", i.Name)
	return map[string]string{makerAnnotation: v.Encode()}
}

// checkMaker refuses a token if its maker's credentials are refused.
func checkMaker(v *state.Snapshot, t *object.Token, now time.Time, deps *[]object.Ref) error {
	maker, ok := MakerOf(t)
	if !ok {
		return nil
	}
	err := checkCredentials(v, maker, now, deps)
	if err == nil {
		return nil
	}
	return &object.Error{Code: object.CodeUnauthorized, Message: fmt.Sprintf("the token %s was made by %s, whose credentials are not valid any more: %s", t.Name, maker.Name, err.Error()),
		Hint: "Create a new one with: berth token create"}
}

// MayMakeToken returns an error if too many tokens led to the identity, each created with the one before.
func (i Identity) MayMakeToken(v *state.Snapshot) error {
	n, who := 0, i
	for who.Session.Token != "" && n <= maxMakers {
		n++
		t, ok := state.Find[*object.Token](v, object.Ref{Kind: object.KindToken, Name: who.Session.Token})
		if !ok {
			break
		}
		who, _ = MakerOf(t)
	}
	if n < maxMakers {
		return nil
	}
	return &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("%d tokens were each created with the previous one, and the last cannot create another", maxMakers), Hint: "Create it with a certificate instead (berth cert list)."}
}
