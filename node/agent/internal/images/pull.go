package images

import (
	"context"
	"errors"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// NamespacedRuntime is a Runtime that keeps the private images of namespaces apart, and reports progress.
type NamespacedRuntime interface {
	Pull(ctx context.Context, p container.Pull) (container.Image, error)
}

// Ensure makes one attempt to get an image of a template onto the node, for the pods of a namespace. image is the
// reference as a container has it, and policy is a pull policy. An image that is present needs neither the masters nor
// the download queue. See downloads.run for progress.
func (m *Manager) Ensure(ctx context.Context, namespace string, t *object.PodTemplate, image, policy string, progress func(object.Download)) error {
	ref := t.Pinned(image)
	// Through a resource type, a team can pin the tag of a privileged pod without the right to choose its image.
	hasNodeAccess := object.ImportScope(&object.Pod{Spec: object.PodSpec{Pod: t}}) == "*"
	req := container.Pull{Ref: ref, Namespace: namespace, Policy: policy, SkipNamespaceImports: hasNodeAccess && ref != image}
	isBuilt := object.IsBuiltImage(ref) && m.cfg.Store != nil // a simulated runtime has no store, and asks no registry
	if isBuilt {
		req.Policy = container.PullNever
	}
	if req.Policy != container.PullAlways {
		err := m.findLocal(ctx, req)
		if policy == container.PullNever && m.cfg.Store == nil || !container.IsImageFault(err, container.ImageAbsent) {
			return err
		}
	}
	return m.downloads.run(ctx, ref, image, progress, func(d *download) error {
		got, err := m.fetch(ctx, t, req, d)
		if e, ok := errors.AsType[*container.ImageError](err); ok && isBuilt && e.Fault == container.ImageAbsent {
			e.Hint = "The cluster does not have this built image. To build it again, run berth apply with its source"
		}
		if got.Pulled {
			m.present.outdate()
		}
		if err == nil && got.Pulled && ref != image {
			m.cfg.Reporter.ReportEvent(object.NodeEvent{Reason: "image_pulled", Message: "pulled " + got.Name + " as " + image})
		}
		return err
	})
}

// pull passes a request to the runtime, or as much of it as the runtime supports.
func (m *Manager) pull(ctx context.Context, p container.Pull) (container.Image, error) {
	if r, ok := m.cfg.Runtime.(NamespacedRuntime); ok {
		return r.Pull(ctx, p)
	}
	if p.Admit != nil {
		if err := p.Admit(ctx); err != nil {
			return container.Image{}, err
		}
	}
	registry := object.RegistryOf(p.Ref)
	login := p.LoginFor(registry, registry)
	if len(p.Logins) == 1 {
		login = &p.Logins[0] // it names its host, which may be a mirror
	}
	return m.cfg.Runtime.PullImage(ctx, p.Ref, login, p.Policy)
}
