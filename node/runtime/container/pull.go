package container

import (
	"cmp"
	"context"
	"errors"
	"strings"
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
	// Logins are those of the namespace. A host gets the first one that is for it.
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
// registry itself or of a mirror.
func (p Pull) LoginFor(host, registry string) *Auth {
	for i := range p.Logins {
		if strings.EqualFold(cmp.Or(p.Logins[i].Registry, registry), host) {
			return &p.Logins[i]
		}
	}
	return nil
}

// IsImageFault reports whether err is an *ImageError with the given fault.
func IsImageFault(err error, fault ImageFault) bool {
	var e *ImageError
	return errors.As(err, &e) && e.Fault == fault
}
