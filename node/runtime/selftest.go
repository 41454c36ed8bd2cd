package runtime

import (
	"context"
	"errors"
	"path/filepath"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/core/containers"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/containerd/v2/pkg/cio"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"github.com/berthdev/berth/node/runtime/container"
)

const selfTestName = "self-test"

var selfTestPod = container.Pod{Namespace: "berth", Name: "self_test"}

// SelfTest creates and removes a container that depends on no image and no setting of a user, so an error means that
// this node cannot start any container. It uses the snapshotter, the shim, the OCI runtime and the control groups.
func (r *Runtime) SelfTest(ctx context.Context) error {
	if err := r.Health(); err != nil {
		return err
	}
	r.linkMovedPrograms()
	if err := r.findRuntime(); err != nil {
		return err
	}
	// The program only has to exist, because it is never executed. Pods can opt out of seccomp and AppArmor.
	s := container.Spec{
		Pod: selfTestPod, Name: selfTestName, Unconfined: true, NoAppArmor: true,
		Command: []string{"/program"}, Mounts: []container.Mount{{Source: r.oci.Load().path, Target: "/program", ReadOnly: true}},
	}
	unlock, err := r.lockPod(ctx, s.Pod)
	if err != nil {
		return err
	}
	s.Attempt, err = r.freeAttempt(r.ns(ctx), s)
	id := r.containerID(s)
	if err == nil {
		err = r.createEmpty(r.ns(ctx), id, s)
	}
	cleanup, cancel := context.WithTimeout(r.ns(r.ctx), daemonStop)
	defer cancel()
	erased := r.erase(cleanup, id)
	unlock()
	if left := errors.Join(erased, r.endStrayShim(cleanup, s.Pod)); left != nil {
		r.log.Warn("cannot remove the container of the self-test", "error", left)
	}
	if err != nil {
		return &container.UnavailableError{Message: "an empty test container fails", Err: err,
			Hint: "check the installation of containerd and " + r.cfg.RuntimeBinary + ", and restart containerd if it was upgraded"}
	}
	return nil
}

// freeAttempt removes what interrupted tests have left, and returns the first attempt whose container can be created.
// If the deletion of a task times out, containerd may keep its bundle, and then refuses every new task with that ID.
func (r *Runtime) freeAttempt(ctx context.Context, s container.Spec) (int, error) {
	for ; ; s.Attempt++ {
		id := r.containerID(s)
		if err := r.erase(ctx, id); err != nil || !r.hasBundle(id) {
			return s.Attempt, err
		}
	}
}

// hasBundle reports whether containerd is known to have the bundle of a container.
func (r *Runtime) hasBundle(id string) bool {
	bundles := r.words.directory()
	return bundles != "" && exists(filepath.Join(bundles, id))
}

// createEmpty creates a container with an empty file system, up to the point where its program would be executed.
func (r *Runtime) createEmpty(ctx context.Context, id string, s container.Spec) error {
	if _, err := r.client.SnapshotService(r.snapshotter).Prepare(ctx, id, "", snapshots.WithLabels(map[string]string{gcRoot: now()})); err != nil {
		return err
	}
	spec, _, err := r.ociSpec(ctx, id, s, ocispec.ImageConfig{}, &containers.Container{ID: id, Snapshotter: r.snapshotter, SnapshotKey: id})
	if err != nil {
		return err
	}
	c, err := r.client.NewContainer(ctx, id, containerd.WithSnapshotter(r.snapshotter), containerd.WithSnapshot(id),
		r.withRuntime(), containerd.WithSpec(spec), containerd.WithContainerLabels(r.labels(s, "", "")))
	if err != nil {
		return err
	}
	_, err = c.NewTask(ctx, cio.NullIO)
	return err
}
