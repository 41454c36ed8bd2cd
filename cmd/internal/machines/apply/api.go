package apply

import (
	"context"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
)

// The certificate of a command is not listed in the cluster, so it expires soon. An apply may move large volumes.
const (
	planLifetime  = 30 * time.Minute
	applyLifetime = 24 * time.Hour
)

// api is an administrator's client that follows the masters while they are replaced.
type api struct {
	*client.Client
	config client.Config
	direct map[string]*client.Client // each asks only the master at its address
}

// openAPI gets a certificate and the first addresses from some masters.
func (f *Fleet) openAPI(ctx context.Context, masters []*machine) error {
	config := f.API
	config.Dial = f.transport.Dial
	var addresses []string
	for _, m := range masters {
		addresses = append(addresses, m.report.API())
	}
	admin, err := f.administrator(ctx, masters)
	if err != nil {
		return err
	}
	config.TLS, config.Authority = admin.ClientTLS(pki.RoleMaster, ""), admin.Origin()
	opened := &api{config: config}
	if err := opened.use(addresses); err != nil {
		return err
	}
	if f.api != nil {
		f.api.close()
	}
	f.api = opened
	return nil
}

// administrator has one of some masters issue a certificate. Running masters come first, because a stopped one may
// have missed a rotation of the CA.
func (f *Fleet) administrator(ctx context.Context, masters []*machine) (admin *pki.Identity, err error) {
	var running, stopped []*machine
	for _, m := range masters {
		if m.facts().Master.Running != "" {
			running = append(running, m)
		} else {
			stopped = append(stopped, m)
		}
	}
	lifetime := planLifetime
	if f.holder != "" {
		lifetime = applyLifetime
	}
	for _, m := range append(running, stopped...) {
		if admin, err = m.host().Admin(ctx, f.User, lifetime); err == nil {
			break
		}
	}
	return admin, err
}

// use replaces the addresses of the masters.
func (a *api) use(addresses []string) error {
	slices.Sort(addresses)
	if len(addresses) == 0 || slices.Equal(addresses, a.config.Addrs) {
		return nil
	}
	config := a.config
	config.Addrs = addresses
	all, err := client.New(config)
	if err != nil {
		return err
	}
	direct := map[string]*client.Client{}
	for _, address := range addresses {
		one := config
		one.Addrs, one.Patience = []string{address}, -1
		if direct[address], err = client.New(one); err != nil {
			return err
		}
	}
	a.close()
	*a = api{Client: all, config: config, direct: direct}
	return nil
}

// follow limits the client to the living masters, because each attempt to reach a lost machine takes seconds.
func (a *api) follow(masters []object.Master) error {
	var addresses []string
	for _, m := range masters {
		if m.Alive {
			addresses = append(addresses, m.API)
		}
	}
	return a.use(addresses)
}

// close ends the idle connections. The clients remain usable.
func (a *api) close() {
	if a.Client != nil {
		a.Close()
	}
	for _, cl := range a.direct {
		cl.Close()
	}
}

// list returns all objects of a kind. Masters of an older release have none of a kind that they do not know.
func list[T object.Object](ctx context.Context, a *api, kind object.Kind, o client.ListOptions) ([]T, error) {
	objects, err := client.List[T](ctx, a.Client, kind, o)
	if object.IsCode(err, object.CodeNotFound) {
		return nil, nil
	}
	return objects, err
}

func nodeRef(name string) object.Ref { return object.Ref{Kind: object.KindNode, Name: name} }

var networkRef = object.Ref{Kind: object.KindNetwork, Name: object.NetworkName}

// isTransient reports whether a request has failed only because no leader has answered it.
func isTransient(err error) bool {
	switch object.CodeOf(err) {
	case object.CodeNoLeader, object.CodeUnavailable, object.CodeTimeout:
		return true
	}
	return false
}
