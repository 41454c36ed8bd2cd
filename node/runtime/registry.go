package runtime

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/remotes/docker"
	hostconfig "github.com/containerd/containerd/v2/core/remotes/docker/config"
	"github.com/distribution/reference"
)

const registryTimeout = 30 * time.Second

// credentials returns the login for a host that demands one: the namespace's, or else the node's.
func (p *pull) credentials(ctx context.Context, host string) (username, password string, err error) {
	if host == "registry-1.docker.io" {
		host = "docker.io" // its API has another host name than its images
	}
	if login := p.LoginFor(host, reference.Domain(p.name)); login != nil {
		p.private.Store(p.Namespace != "")
		return login.Username, login.Password, nil
	}
	if p.r.cfg.Login == nil {
		return "", "", nil
	}
	ctx, cancel := context.WithTimeout(ctx, registryTimeout)
	defer cancel()
	if username, password, err = p.r.cfg.Login(ctx, host+"/"+reference.Path(p.name)); err != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.noLogin = err // a public image needs none
	}
	return username, password, nil
}

// registryHosts returns the servers to ask for the images of a registry, in their order. Credentials go to
// the registry itself unless they name another host, so a mirror does not get them.
func (p *pull) registryHosts(ctx context.Context, registry string) ([]docker.RegistryHost, error) {
	r := p.r
	credentials := func(host string) (string, string, error) { return p.credentials(ctx, host) }
	plain := loopback(registry) || slices.Contains(r.cfg.Insecure, registry)
	if dirOf := hostconfig.HostDirFromRoot(r.cfg.Registries); r.cfg.Registries != "" {
		if dir, err := dirOf(registry); err == nil {
			options := hostconfig.HostOptions{HostDir: dirOf, Credentials: credentials, UpdateClient: func(c *http.Client) error {
				if t, ok := c.Transport.(*http.Transport); ok {
					t.ResponseHeaderTimeout = registryTimeout
				}
				return nil
			}}
			if plain {
				options.DefaultScheme = "http"
			}
			hosts, err := hostconfig.ConfigureHosts(ctx, options)(registry)
			if err != nil {
				return nil, fmt.Errorf("the registry configuration in %s: %w", dir, err)
			}
			for _, h := range hosts {
				p.guard(h.Client) // not in UpdateClient, after which containerd still needs the plain transport
			}
			return hosts, nil
		}
	}
	transport := docker.DefaultHTTPTransport(nil)
	transport.ResponseHeaderTimeout = registryTimeout
	client := &http.Client{Transport: transport}
	p.guard(client)
	return docker.ConfigureDefaultRegistries(
		docker.WithClient(client),
		docker.WithAuthorizer(docker.NewDockerAuthorizer(docker.WithAuthClient(client), docker.WithAuthCreds(credentials))),
		docker.WithPlainHTTP(func(string) (bool, error) { return plain, nil }))(registry)
}

func loopback(host string) bool {
	if h, _, err := net.SplitHostPort(host); err == nil {
		host = h
	}
	ip := net.ParseIP(strings.Trim(host, "[]"))
	return host == "localhost" || ip != nil && ip.IsLoopback()
}
