// Package registries finds out from image registries which digest a tag refers to, so that a plan can show it, and
// pushes built images. It uses the credentials of this machine, downloads no layers and knows no cluster. Nodes pull
// images with node/runtime and the credentials of the cluster.
package registries

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	remoteerrors "github.com/containerd/containerd/v2/core/remotes/errors"
	"github.com/containerd/errdefs"
	containerdlog "github.com/containerd/log"
	"github.com/distribution/reference"
)

// containerd's library logs to standard error what its errors also say.
func init() { _ = containerdlog.SetLevel("fatal") }

// Answer is a registry's answer about one image.
type Answer struct {
	Digest string
	Gone   bool   // the registry has no such image
	Why    string // reason why there is no digest

	Config   *object.ImageConfig // nil if it was not requested or cannot be read
	Defaults                     // of that configuration
}

// Limits for requests, so that a plan does not wait for an unreachable registry.
const (
	together = 8
	most     = 200
	// totalTimeout ends all lookups, however many slow answers arrive.
	totalTimeout = time.Minute
	// helperTimeout allows a credential helper to ask a cloud's API or the user.
	helperTimeout = 30 * time.Second
)

// Ask requests the digest of each image, and the configurations of some. The time limit applies to each request for a
// digest. Further requests to a registry that has never answered are skipped.
func Ask(ctx context.Context, limit time.Duration, images, configs []string) map[string]Answer {
	transport := docker.DefaultHTTPTransport(nil)
	defer transport.CloseIdleConnections()
	return newAsker(transport, limit).ask(ctx, images, configs)
}

type asker struct {
	logins    *logins
	transport http.RoundTripper
	limit     time.Duration

	mu        sync.Mutex
	reachable map[string]bool // by host, once a lookup has ended
}

func newAsker(transport http.RoundTripper, limit time.Duration) *asker {
	return &asker{logins: newLogins(), transport: transport, limit: limit, reachable: map[string]bool{}}
}

func (a *asker) ask(ctx context.Context, images, configs []string) map[string]Answer {
	ctx, cancel := context.WithTimeout(ctx, totalTimeout)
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
	answers := make([]Answer, len(images))
	var wg sync.WaitGroup
	slots, readers := make(chan struct{}, together), make(chan struct{}, together)
	for i, image := range images {
		slots <- struct{}{}
		wg.Go(func() {
			client := &http.Client{Transport: a.transport, Timeout: a.limit}
			var found source
			answers[i] = a.digest(ctx, client, image, &found)
			<-slots
			if answers[i].Digest != "" && slices.Contains(configs, image) {
				client.Timeout += configTakes
				readers <- struct{}{}
				answers[i].Config, answers[i].Defaults = found.config(ctx)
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

// digest resolves an image, and sets found to where its content can be read.
func (a *asker) digest(ctx context.Context, client *http.Client, image string, found *source) Answer {
	if object.IsBuiltImage(image) {
		return Answer{Why: "it comes from an image block, and is in no registry"}
	}
	named, err := reference.ParseDockerRef(image)
	if err != nil {
		return Answer{Why: "it is not a valid image reference"}
	}
	host := reference.Domain(named)
	registry := "the registry " + host
	unreachable := Answer{Why: registry + " cannot be reached"}
	if a.isUnreachable(host) {
		return unreachable
	}
	access := &access{logins: a.logins, repository: named}
	found.resolver = access.resolver(ctx, client)
	found.name, found.root, err = found.resolver.Resolve(ctx, named.String())
	_, noAnswer := errors.AsType[*url.Error](err)
	a.recordLookup(host, !noAnswer)
	status, hasStatus := errors.AsType[remoteerrors.ErrUnexpectedStatus](err)
	switch {
	case err == nil:
		return Answer{Digest: found.root.Digest.String()}
	case wantsLogin(err), ctx.Err() != nil && access.err != nil:
		return Answer{Why: access.refusal()}
	case ctx.Err() != nil:
		return Answer{Why: registry + " did not answer in time"}
	case errdefs.IsNotFound(err):
		return Answer{Gone: true, Why: registry + " has no such image"}
	case status.StatusCode == http.StatusTooManyRequests:
		return Answer{Why: "the rate limit of " + registry + " is exceeded (status 429)"}
	case hasStatus:
		return Answer{Why: fmt.Sprintf("%s answered with status %d", registry, status.StatusCode)}
	}
	return unreachable
}

func (a *asker) isUnreachable(host string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	reachable, tried := a.reachable[host]
	return tried && !reachable
}

func (a *asker) recordLookup(host string, answered bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.reachable[host] = a.reachable[host] || answered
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

// access has the user's credentials for one repository. They are read only if the registry requires them.
type access struct {
	logins     *logins
	repository reference.Named

	once  sync.Once
	login Login
	err   error // why there is no login
}

// refusal explains why the registry has refused a request.
func (a *access) refusal() string {
	registry := "the registry " + reference.Domain(a.repository)
	switch {
	case a.err != nil:
		return registry + " requires credentials: " + a.err.Error()
	case a.login.Username != "":
		return registry + " refused the credentials of the user " + a.login.Username
	case a.login.Password != "":
		return registry + " refused the stored identity token"
	}
	return registry + " requires credentials, and none were found"
}

// resolver works like that of the nodes.
func (a *access) resolver(ctx context.Context, client *http.Client) remotes.Resolver {
	authorizer := docker.NewDockerAuthorizer(docker.WithAuthClient(client), docker.WithAuthCreds(func(string) (string, string, error) {
		a.once.Do(func() {
			ctx, cancel := context.WithTimeout(ctx, helperTimeout)
			defer cancel()
			a.login, a.err = a.logins.find(ctx, a.repository.Name())
		})
		return a.login.Username, a.login.Password, nil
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
