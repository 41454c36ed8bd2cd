package runtime

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/containerd/v2/core/remotes/docker"
	hostconfig "github.com/containerd/containerd/v2/core/remotes/docker/config"

	"github.com/berthdev/berth/node/runtime/container"
)

const registryTimeout = 30 * time.Second

// resolver returns a resolver that uses the given credentials, and the mirrors and CAs in Config.Registries.
func (r *Runtime) resolver(ctx context.Context, auth *container.Auth) remotes.Resolver {
	return docker.NewResolver(docker.ResolverOptions{Hosts: func(registry string) ([]docker.RegistryHost, error) {
		return r.registryHosts(ctx, registry, auth)
	}})
}

// registryHosts returns the servers to ask for the images of a registry, in their order. Credentials go to
// the registry itself unless they name another host, so a mirror does not get them.
func (r *Runtime) registryHosts(ctx context.Context, registry string, auth *container.Auth) ([]docker.RegistryHost, error) {
	credentials := func(host string) (string, string, error) {
		if host == "registry-1.docker.io" {
			host = "docker.io" // its API has another host name than its images
		}
		if auth == nil || auth.Registry == "" && !strings.EqualFold(host, registry) {
			return "", "", nil
		}
		username, password := auth.For(host)
		return username, password, nil
	}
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
			return hosts, nil
		}
	}
	transport := docker.DefaultHTTPTransport(nil)
	transport.ResponseHeaderTimeout = registryTimeout
	client := &http.Client{Transport: transport}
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
