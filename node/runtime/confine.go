package runtime

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"

	"github.com/containerd/containerd/v2/contrib/apparmor"
	"github.com/containerd/containerd/v2/core/containers"
	hostapparmor "github.com/containerd/containerd/v2/pkg/apparmor"
	"github.com/containerd/containerd/v2/pkg/oci"
	"github.com/opencontainers/runtime-spec/specs-go/features"
	"golang.org/x/sys/unix"
)

// defaultProfile is the AppArmor profile of containers. Without one, the kernel would apply the profiles of
// the node's own programs to programs of the image that have the same path.
const defaultProfile = "berth-default"

// withAppArmor gives a container containerd's default profile if the node uses AppArmor.
func (r *Runtime) withAppArmor(ctx context.Context, c oci.Client, rec *containers.Container, s *oci.Spec) error {
	if !hostapparmor.HostSupports() {
		return nil
	}
	r.profile.Lock() // the first container loads it
	defer r.profile.Unlock()
	if err := apparmor.WithDefaultProfile(defaultProfile)(ctx, c, rec, s); err != nil {
		return fmt.Errorf(`the AppArmor profile cannot be loaded: %w (repair AppArmor on the node, or set apparmor = "unconfined")`, err)
	}
	return nil
}

// supportsRecursiveReadOnly reports whether the kernel (Linux 5.12) and the OCI runtime (runc 1.1) can make a
// mount read-only together with the mounts below it.
func supportsRecursiveReadOnly(ctx context.Context, binary string) bool {
	if err := unix.MountSetattr(-1, "", 0, &unix.MountAttr{}); errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EPERM) {
		return false
	}
	var has features.Features
	out, err := exec.CommandContext(ctx, binary, "features").Output()
	return err == nil && json.Unmarshal(out, &has) == nil && slices.Contains(has.MountOptions, "rro")
}

// protectSubmounts makes the read-only bind mounts of a spec recursive. It returns a note if that is not
// possible.
func (r *Runtime) protectSubmounts(spec *oci.Spec) (notes []string) {
	for i, m := range spec.Mounts {
		if m.Type != "bind" || !slices.Contains(m.Options, "ro") {
			continue
		}
		if !r.oci.Load().recursiveReadOnly {
			return []string{"file systems that are mounted below a read-only mount stay writable, since this node lacks Linux 5.12 or runc 1.1"}
		}
		spec.Mounts[i].Options = append(spec.Mounts[i].Options, "rro")
	}
	return nil
}
