package images

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

const (
	// sourceTime is how long a pull waits for the masters to say whether other nodes keep its image.
	sourceTime = 5 * time.Second
	// registryPatience is how long a registry may make no progress if other nodes keep the image.
	registryPatience = 10 * time.Second
)

// fetch gets an image from its registry or from other nodes. Registries must also work while the masters do not answer.
func (m *Manager) fetch(ctx context.Context, t *object.PodTemplate, p container.Pull, d *download) (container.Image, error) {
	copies, err := m.findCopies(ctx, p)
	mayPull := p.Policy != container.PullNever
	switch {
	case err == nil && copies.Pulled && mayPull:
		return m.fromRegistryOrPeers(ctx, t, p, copies, d)
	case err == nil:
		return container.Image{}, m.fromPeers(ctx, p, copies, d)
	case mayPull:
		return m.fromRegistry(ctx, t, p, d)
	}
	local := m.findLocal(ctx, p) // it may have arrived meanwhile
	if container.IsImageFault(local, container.ImageAbsent) && !object.IsCode(err, object.CodeNotFound) {
		return container.Image{}, err
	}
	return container.Image{}, local
}

// findCopies asks the masters which nodes keep an image. It returns CodeNotFound if the cluster does not keep it.
func (m *Manager) findCopies(ctx context.Context, p container.Pull) (object.ImageCopy, error) {
	followsTag := p.Policy == container.PullAlways && !strings.Contains(p.Ref, "@")
	if m.cfg.Store == nil || followsTag {
		return object.ImageCopy{}, &object.Error{Code: object.CodeNotFound}
	}
	ctx, cancel := context.WithTimeout(ctx, sourceTime)
	defer cancel()
	c, err := m.cfg.Sources.ImageSource(ctx, p.Namespace, p.Ref)
	if isNamespaceImport := c.Image.Namespace != "" && !c.Pulled; isNamespaceImport && p.SkipNamespaceImports {
		return m.cfg.Sources.ImageSource(ctx, "", p.Ref)
	}
	return c, err
}

// findLocal returns an error unless the node has an image.
func (m *Manager) findLocal(ctx context.Context, p container.Pull) error {
	p.Policy = container.PullNever
	_, err := m.pull(ctx, p)
	return err
}

func (m *Manager) fromPeers(ctx context.Context, p container.Pull, c object.ImageCopy, d *download) error {
	if err := m.findLocal(ctx, p); !container.IsImageFault(err, container.ImageAbsent) {
		return err // another pod may have fetched it
	}
	c.Unpack = true
	err := m.storeImport(ctx, c, nil, d)
	if e, ok := errors.AsType[*object.Error](err); ok {
		return &container.ImageError{Ref: p.Ref, Fault: container.ImageNoCopy, Err: errors.New(e.Message), Hint: e.Hint}
	}
	return err
}

func (m *Manager) fromRegistry(ctx context.Context, t *object.PodTemplate, p container.Pull, d *download) (container.Image, error) {
	logins, ambiguous, err := m.logins(ctx, p.Namespace, t)
	if err != nil {
		return container.Image{}, err
	}
	p.Logins, p.Admit, p.Progress = logins, d.admit, d.advance
	got, err := m.pull(ctx, p)
	var refused *container.ImageError
	if ambiguous != "" && errors.As(err, &refused) && refused.Fault == container.ImageUnauthorized {
		refused.Hint = fmt.Sprintf("The secret %s was not used, because the pod has images of several registries. Name its registry in the key %q", ambiguous, object.RegistryHost)
	}
	return got, err
}

// fromRegistryOrPeers prefers the registry, so that a large rollout does not depend on the bandwidth of three nodes.
func (m *Manager) fromRegistryOrPeers(ctx context.Context, t *object.PodTemplate, p container.Pull, c object.ImageCopy, d *download) (container.Image, error) {
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	go d.cancelIfStalled(attempt, registryPatience, cancel)
	got, err := m.fromRegistry(attempt, t, p, d)
	gaveUp := attempt.Err() != nil
	cancel()
	if err == nil || ctx.Err() != nil {
		return got, err
	}
	isRegistryFault := gaveUp || container.IsImageFault(err, container.ImageNotFound) || container.IsImageFault(err, container.ImageUnreachable)
	if p.Policy == container.PullAlways && !isRegistryFault {
		return got, err // this policy checks the login at each start
	}
	copyErr := m.fromPeers(ctx, p, c, d)
	switch {
	case copyErr == nil:
		m.cfg.Reporter.ReportEvent(object.NodeEvent{Reason: "image_copy_used", Message: "used the cluster's copy of " + p.Ref + ", because the pull has failed"})
		return container.Image{}, nil
	case container.IsImageFault(copyErr, container.ImageNoSpace):
		return got, copyErr
	case gaveUp:
		return m.fromRegistry(ctx, t, p, d)
	}
	return got, err
}
