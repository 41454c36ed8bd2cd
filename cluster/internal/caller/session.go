package caller

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Session describes the credentials of a request, as far as they can end: they expire, or their
// login, token, certificate or node is revoked or removed.
type Session struct {
	Until  time.Time // zero: not known
	Login  string    // login of a certificate that cannot be renewed
	Token  string    // the id of a token
	Serial string    // of a certificate

	issued    time.Time // of a certificate
	groups    string    // groups of a login, one on each line, and its person after a @
	namespace string    // of a team's token
}

func (x Session) values() url.Values {
	v := url.Values{}
	if !x.Until.IsZero() {
		v.Set("until", strconv.FormatInt(x.Until.UnixNano(), 10))
	}
	if x.Login != "" {
		v.Set("login", x.Login)
	}
	if x.Token != "" {
		v.Set("token", x.Token)
	}
	if x.groups != "" {
		v.Set("groups", x.groups)
	}
	if x.namespace != "" {
		v.Set("namespace", x.namespace)
	}
	if !x.issued.IsZero() {
		v.Set("issued", strconv.FormatInt(x.issued.UnixNano(), 10))
	}
	if x.Serial != "" {
		v.Set("serial", x.Serial)
	}
	return v
}

// readSession decodes a session of another master; that of an older one is empty.
func readSession(s string) Session {
	v, err := url.ParseQuery(s)
	if err != nil {
		return Session{}
	}
	at := func(name string) time.Time {
		n, err := strconv.ParseInt(v.Get(name), 10, 64)
		if err != nil {
			return time.Time{}
		}
		return time.Unix(0, n)
	}
	return Session{Until: at("until"), Login: v.Get("login"), Token: v.Get("token"), issued: at("issued"), Serial: v.Get("serial"),
		groups: v.Get("groups"), namespace: v.Get("namespace")}
}

// Check returns an error if the identity's credentials have expired or are revoked in a snapshot.
func (i Identity) Check(v *state.Snapshot, now time.Time) error {
	return checkCredentials(v, i, now, nil)
}

// checkCredentials is Check, and adds the objects that the result depends on to deps, unless that is nil.
func checkCredentials(v *state.Snapshot, who Identity, now time.Time, deps *[]object.Ref) error {
	x := &who.Session
	if !x.Until.IsZero() && !now.Before(x.Until) {
		return &object.Error{Code: object.CodeUnauthorized, Message: fmt.Sprintf("the credentials of %s expired at %s", who.Name, brief.Time(x.Until)), Hint: "Log in again, or use another certificate or token."}
	}
	if err := checkRevoked(v, who, deps); err != nil {
		return err
	}
	if x.Token != "" {
		ref := object.Ref{Kind: object.KindToken, Name: x.Token}
		addDependency(deps, ref)
		t, ok := state.Find[*object.Token](v, ref)
		if !ok {
			return errRevoked(x.Token)
		}
		if err := checkTokenExpiry(t, now); err != nil {
			return err
		}
		if err := checkMaker(v, t, now, deps); err != nil {
			return err
		}
	}
	if IsPodLogin(x.Login) {
		_, err := podOfLogin(v, x.Login, deps)
		return err
	}
	if x.Login != "" {
		return checkLogin(v, x.Login, who.Role, deps)
	}
	return nil
}

func addDependency(deps *[]object.Ref, r object.Ref) {
	if deps != nil {
		*deps = append(*deps, r)
	}
}

// Expect is Check for a write: the changeset conflicts if the credentials are
// revoked before it is committed.
func (i Identity) Expect(v *state.Snapshot, c *object.Changeset) error {
	var deps []object.Ref
	err := checkCredentials(v, i, c.Time, &deps)
	for _, r := range deps {
		x := object.Expectation{Ref: r}
		if o, ok := v.Get(r); ok {
			x.Version = o.Head().Version
		}
		c.Expect = append(c.Expect, x)
	}
	return err
}

// checkLogin returns an error if the login of a certificate has been removed or changed. A node
// that joined with a token of a login ends with it, whatever its role.
func checkLogin(v *state.Snapshot, id string, role object.Role, deps *[]object.Ref) error {
	provider, name, _ := strings.Cut(id, "/")
	ref := object.Ref{Kind: object.KindIdentityProvider, Name: provider}
	addDependency(deps, ref)
	p, ok := state.Find[*object.IdentityProvider](v, ref)
	if ok {
		for i := range p.Spec.Logins {
			if l := &p.Spec.Logins[i]; l.Name == name && (l.Role == string(role) || role == object.RoleNode) {
				return nil
			}
		}
	}
	return &object.Error{Code: object.CodeUnauthorized, Message: fmt.Sprintf("the login %s, which issued this certificate, was deleted or has a different role", id), Hint: "Log in again: berth login --oidc"}
}
