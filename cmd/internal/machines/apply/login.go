package apply

import (
	"context"
	"errors"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

// Route says how a client reaches the cluster.
type Route struct {
	Pin       string   // of the cluster's CA
	Addresses []string // of the masters
	Via       []string // the SSH destinations of the masters' machines
}

// Route returns the route to the current masters.
func (f *Fleet) Route(ctx context.Context) (Route, error) {
	if f.api == nil {
		return Route{}, errors.New("no master is known")
	}
	masters, err := f.api.Masters(ctx)
	route := Route{Pin: f.api.config.Authority}
	for _, master := range masters {
		route.Addresses = append(route.Addresses, master.API)
		if m := f.machine(master.Name); m != nil {
			route.Via = append(route.Via, m.destination().String())
		}
	}
	return route, err
}

// Refuses reports whether the masters reject the credentials of a login. Route must have succeeded.
func (f *Fleet) Refuses(ctx context.Context, login client.Config) bool {
	cl, err := client.New(client.Config{Addrs: f.api.config.Addrs, Dial: f.api.config.Dial, TLS: login.TLS, Token: login.Token})
	if err != nil {
		return false
	}
	defer cl.Close()
	_, err = cl.Status(ctx)
	return object.IsCode(err, object.CodeUnauthorized)
}

// Login returns an administrator's certificate for the user, with its key. The cluster records it, so that it can be
// listed, renewed and revoked. Route must have succeeded.
func (f *Fleet) Login(ctx context.Context) (joined object.Joined, key []byte, err error) {
	key, csr, err := pki.NewRequest(f.User)
	if err != nil {
		return joined, nil, err
	}
	issued, err := f.api.CreateToken(ctx, object.TokenRequest{Role: object.RoleAdmin, Name: f.User, Uses: 1, TTL: tokenLifetime, Comment: "berth apply"})
	if err != nil {
		return joined, nil, err
	}
	joined, err = f.api.Join(ctx, object.JoinRequest{Token: issued.Token, Name: f.User, CSR: string(csr)})
	return joined, key, err
}
