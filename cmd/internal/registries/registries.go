// Package registries finds out from image registries which digest a tag refers to, so that a plan
// can show it. It downloads no images and knows no cluster: it gets names and returns digests or
// the reasons why there are none. Only the client uses it; nodes pull images with node/runtime and
// the credentials of the cluster.
package registries

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	remoteerrors "github.com/containerd/containerd/v2/core/remotes/errors"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
)

// Answer is a registry's answer about one image.
type Answer struct {
	Digest string
	Gone   bool   // the registry has no such image
	Why    string // reason why there is no digest

	Config *object.ImageConfig // nil if it was not requested or cannot be read
}

// Limits for requests, so that a plan does not wait for an unreachable registry.
const (
	together = 8
	most     = 200
)

// Ask requests the digest of each image within a time limit, and the configurations of some, which get more time
// once their registry has answered. Further requests to an unreachable registry are skipped.
func Ask(ctx context.Context, limit time.Duration, images, configs []string) map[string]Answer {
	soon, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	configs = configs[:min(len(configs), most)]
	images = slices.Concat(images, slices.DeleteFunc(slices.Clone(configs), func(x string) bool { return slices.Contains(images, x) }))
	out := make(map[string]Answer, len(images))
	if len(images) > most {
		for _, image := range images[most:] {
			out[image] = Answer{Why: "there are too many images to look up all of them"}
		}
		images = images[:most]
	}
	a := asker{logins: newLogins(), client: httpClient(), away: map[string]bool{}}
	answers := make([]Answer, len(images))
	var wg sync.WaitGroup
	slots, readers := make(chan struct{}, together), make(chan struct{}, together)
	later, stop := context.WithTimeout(ctx, limit+configTakes)
	defer stop()
	for i, image := range images {
		wg.Go(func() {
			slots <- struct{}{}
			var found source
			answers[i] = a.digest(soon, image, &found)
			if <-slots; answers[i].Digest != "" && slices.Contains(configs, image) {
				readers <- struct{}{}
				answers[i].Config = found.config(later)
				<-readers
			}
		})
	}
	wg.Wait()
	for i, image := range images {
		out[image] = answers[i]
	}
	return out
}

type asker struct {
	logins *logins
	client *http.Client

	mu   sync.Mutex
	away map[string]bool // hosts
}

// digest resolves an image, and sets found to where its content can be read.
func (a *asker) digest(ctx context.Context, image string, found *source) Answer {
	named, err := reference.ParseDockerRef(image)
	if err != nil {
		return Answer{Why: "it is not a valid image reference"}
	}
	host := reference.Domain(named)
	unreachable := Answer{Why: "the registry " + host + " cannot be reached"}
	a.mu.Lock()
	away := a.away[host]
	a.mu.Unlock()
	if away {
		return unreachable
	}
	var noLogin error // why there are no credentials, if they were needed
	found.resolver = resolver(a.client, sync.OnceValue(func() (l Login) {
		l, noLogin = a.logins.find(ctx, named.Name())
		return l
	}))
	found.name, found.root, err = found.resolver.Resolve(ctx, named.String())
	var status remoteerrors.ErrUnexpectedStatus
	switch {
	case err != nil && noLogin != nil && (ctx.Err() != nil || wantsLogin(err)):
		return Answer{Why: "the registry " + host + " requires credentials: " + noLogin.Error()}
	case err == nil:
		return Answer{Digest: found.root.Digest.String()}
	case ctx.Err() == nil && errdefs.IsNotFound(err):
		return Answer{Gone: true, Why: "the registry " + host + " has no such image"}
	case wantsLogin(err):
		return Answer{Why: "the registry " + host + " requires credentials, and none were found"}
	}
	if !errors.As(err, &status) { // there was no HTTP answer
		a.mu.Lock()
		a.away[host] = true
		a.mu.Unlock()
	}
	return unreachable
}

// wantsLogin reports whether a registry has refused a request because of missing credentials.
func wantsLogin(err error) bool {
	var status remoteerrors.ErrUnexpectedStatus
	if errors.As(err, &status) && (status.StatusCode == http.StatusUnauthorized || status.StatusCode == http.StatusForbidden) || errors.Is(err, docker.ErrInvalidAuthorization) {
		return true
	}
	text := err.Error()
	return strings.Contains(text, "401 Unauthorized") || strings.Contains(text, "403 Forbidden") || strings.Contains(text, "insufficient_scope")
}

func httpClient() *http.Client {
	transport := docker.DefaultHTTPTransport(nil)
	transport.ResponseHeaderTimeout = 5 * time.Second
	return &http.Client{Transport: transport}
}

// resolver works like that of the nodes, with the user's credentials for one repository, which it
// reads only if the registry requires them.
func resolver(client *http.Client, login func() Login) remotes.Resolver {
	authorizer := docker.NewDockerAuthorizer(docker.WithAuthClient(client), docker.WithAuthCreds(func(string) (string, string, error) {
		l := login()
		return l.Username, l.Password, nil
	}))
	return docker.NewResolver(docker.ResolverOptions{Hosts: docker.ConfigureDefaultRegistries(
		docker.WithClient(client), docker.WithAuthorizer(authorizer),
		docker.WithPlainHTTP(func(host string) (bool, error) { return loopback(host), nil }),
	)})
}

func loopback(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
