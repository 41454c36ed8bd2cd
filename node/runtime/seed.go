package runtime

import (
	"context"
	"path"

	"github.com/berthdev/berth/node/runtime/container"
	"github.com/berthdev/berth/node/storage"
)

// seed copies the files of a mount's Seed into its volume. image is the root of the image.
func seed(ctx context.Context, m container.Mount, user storage.Access, image string) error {
	if _, err := prepareTop(ctx, m, user); err != nil {
		return err
	}
	access, err := likelyWriter(m, user, image)
	if err != nil {
		return err
	}
	access = overridden(overridden(access, m), container.Mount{Owner: m.Seed.Owner, Mode: m.Seed.Mode})
	s := storage.Seed{Volume: m.Source, Subpath: m.Subpath, Directory: m.Directory, Files: m.Seed.Files, Access: access}
	// A container that does not need to own the files must not take them from one that does.
	s.KeepOwner = !hasOwner(m.Owner) && !hasOwner(m.Seed.Owner) && (access.UID == 0 || m.ReadOnly && access.Mode&0o004 != 0)
	return s.Apply(ctx)
}

// likelyWriter returns the user who will write to a mount. A container that starts as root often
// switches to the user who owns that directory in the image.
func likelyWriter(m container.Mount, user storage.Access, image string) (storage.Access, error) {
	if user.UID != 0 {
		return user, nil
	}
	dir := m.Target
	if !m.Directory {
		dir = path.Dir(dir)
	}
	model, err := directoryIn(image, dir)
	if model == nil {
		return user, err
	}
	defer model.Close()
	return storage.AccessOf(model)
}
