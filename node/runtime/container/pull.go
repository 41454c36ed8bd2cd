package container

import (
	"cmp"
	"context"
	"errors"
	"strings"

	"github.com/distribution/reference"
)

// Pull is a request to make an image present for the pods of a namespace.
type Pull struct {
	Ref    string
	Policy string
	// Namespace is where the image will run. An image that only other namespaces may use counts as absent. If Namespace
	// is empty, the node itself asks: it finds every image, and all namespaces may use what it downloads.
	Namespace string
	// SkipNamespaceImports makes an image count as absent if it was only imported into namespaces.
	SkipNamespaceImports bool
	// Logins are those of the namespace. LoginFor selects the one for a host.
	Logins []Auth
	// Admit is called before layers are downloaded, and may block. Optional.
	Admit func(context.Context) error
	// Progress receives how many bytes of the missing layers have arrived. It must not block. Optional.
	Progress func(done, total int64)
}

// NodePull returns the request that the arguments of Runtime.PullImage stand for.
func NodePull(ref string, auth *Auth, policy string) Pull {
	p := Pull{Ref: ref, Policy: policy}
	if auth != nil {
		p.Logins = []Auth{*auth}
	}
	return p
}

// LoginFor returns the login for a host that serves the images of a registry, or nil. The host is that of the
// registry itself or of a mirror. Of several logins for the host, the one with the longest path that contains the
// image is used, or else the first.
func (p Pull) LoginFor(host, registry string) *Auth {
	repository := ""
	if named, err := reference.ParseDockerRef(p.Ref); err == nil {
		repository = reference.Path(named)
	}
	var best *Auth
	longest := -1
	for _, login := range p.Logins {
		loginHost, path := splitRegistry(cmp.Or(login.Registry, registry))
		if !strings.EqualFold(loginHost, host) {
			continue
		}
		matched := -1
		if path == "" || strings.HasPrefix(repository+"/", path+"/") {
			matched = len(path)
		}
		if best == nil || matched > longest {
			login.Registry = loginHost
			best, longest = &login, matched
		}
	}
	return best
}

// splitRegistry returns the host, as image references have it, and the path of a registry that may be written as a URL.
func splitRegistry(registry string) (host, path string) {
	registry = strings.ToLower(strings.TrimSpace(registry))
	registry = strings.TrimPrefix(strings.TrimPrefix(registry, "https://"), "http://")
	host, path, _ = strings.Cut(strings.TrimRight(registry, "/"), "/")
	if host == "index.docker.io" || host == "registry-1.docker.io" {
		host = "docker.io"
	}
	if path == "v1" || path == "v2" { // the version of the API
		path = ""
	}
	return host, path
}

// IsImageFault reports whether err is an *ImageError with the given fault.
func IsImageFault(err error, fault ImageFault) bool {
	var e *ImageError
	return errors.As(err, &e) && e.Fault == fault
}
