package caller

import (
	"crypto/subtle"
	"errors"
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/state"
)

// Spent in TokenSpec.Uses means that no use is left; 0 means any number.
const Spent = -1

// SpentError returns the error for a token that has no use left.
func SpentError() error {
	return &object.Error{Code: object.CodeForbidden, Message: "the token has no uses left", Hint: "Create a new one with: berth token create"}
}

// ErrUnknownToken is in the error for a token that is not in the snapshot, which may be older than it.
var ErrUnknownToken = errors.New("unknown token")

// FromToken returns the identity of a client token.
func FromToken(v *state.Snapshot, text, caHash string, now time.Time) (Identity, error) {
	t, err := FindToken(v, text, caHash, now)
	if err != nil {
		return Identity{}, err
	}
	if t.Spec.Role == object.RoleNode || t.Spec.Role == object.RoleMaster {
		return Identity{}, &object.Error{Code: object.CodeForbidden, Message: fmt.Sprintf("a token of role %s is for joining, not for requests", t.Spec.Role), Hint: "Join with it (POST /v1/join), or make a token of role admin or planner."}
	}
	if t.Spec.Uses == Spent {
		return Identity{}, SpentError()
	}
	if t.Spec.Uses != 0 && t.Spec.Name == "" {
		return Identity{}, &object.Error{Code: object.CodeForbidden, Message: "a token with a limited number of uses is for joining, not for requests", Hint: "Join with it (berth login), or make a token without a limit."}
	}
	return OfToken(t), nil
}

// OfToken returns the identity of a token, in whatever form it is presented.
func OfToken(t *object.Token) Identity {
	name := t.Spec.Name
	if name == "" {
		name = "token-" + t.Name
	}
	return Identity{Name: name, Role: t.Spec.Role, byToken: true, Session: Session{Until: t.Spec.Expires, Token: t.Name, namespace: t.Spec.Namespace}}
}

// FindToken returns the record of a token after it has checked its secret, its expiry and its
// maker.
func FindToken(v *state.Snapshot, text, caHash string, now time.Time) (*object.Token, error) {
	given, err := pki.ParseToken(text)
	if err != nil {
		return nil, &object.Error{Code: object.CodeUnauthorized, Message: err.Error()}
	}
	if given.CAHash != caHash {
		return nil, &object.Error{Code: object.CodeUnauthorized, Message: "the token was made by another cluster", Hint: "Check the address and the token."}
	}
	t, ok := state.Find[*object.Token](v, object.Ref{Kind: object.KindToken, Name: given.ID})
	if !ok {
		e := object.Errorf(object.CodeUnauthorized, object.Ref{}, "the token is not known: %w", ErrUnknownToken)
		e.Message = "the token is not known: it has been revoked, or expired long ago"
		e.Hint = "Create a new one with: berth token create"
		return nil, e
	}
	if subtle.ConstantTimeCompare([]byte(t.Spec.Digest), []byte(given.Digest())) != 1 {
		return nil, &object.Error{Code: object.CodeUnauthorized, Message: "the token's secret is wrong", Hint: "Copy the whole token."}
	}
	if err := checkTokenExpiry(t, now); err != nil {
		return nil, err
	}
	return t, checkMaker(v, t, now, nil)
}

// TokenLoginPrefix is the start of the login in a certificate that was issued for a token. No identity
// provider has such a name.
const TokenLoginPrefix = "token:"

func errRevoked(token string) error {
	return &object.Error{Code: object.CodeUnauthorized, Message: fmt.Sprintf("the token %s has been revoked, or expired long ago", token), Hint: "Create a new one with: berth token create"}
}

// checkTokenExpiry returns an error if a token has expired.
func checkTokenExpiry(t *object.Token, now time.Time) error {
	if now.Before(t.Spec.Expires) {
		return nil
	}
	e := &object.Error{Code: object.CodeUnauthorized, Message: "the token expired at " + brief.Time(t.Spec.Expires), Hint: "Create a new one with: berth token create"}
	if t.Spec.Role == object.RoleMaster || t.Spec.Role == object.RoleNode {
		e.Hint += " --role " + string(t.Spec.Role) // berth cluster join reads the role from this
	}
	return e
}
