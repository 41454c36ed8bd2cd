package storage

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// readAttributes returns the extended attributes of a file or directory, such as access lists and
// capabilities. If the file system does not support them, there are none.
func readAttributes(f *os.File) (out map[string]string, err error) {
	err = retryAsOwner(f, "", func() error {
		out, err = listAttributes(f)
		return err
	})
	return out, err
}

func listAttributes(f *os.File) (map[string]string, error) {
	names, err := grow(func(b []byte) (int, error) { return unix.Flistxattr(int(f.Fd()), b) })
	if err != nil || len(names) == 0 {
		return nil, err
	}
	out := map[string]string{}
	for name := range strings.SplitSeq(strings.TrimRight(string(names), "\x00"), "\x00") {
		if name == "system.nfs4_acl" { // an NFS client lists it for every file, and it repeats the mode
			continue
		}
		value, err := grow(func(b []byte) (int, error) { return unix.Fgetxattr(int(f.Fd()), name, b) })
		if errors.Is(err, unix.ENODATA) {
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("attribute %s of %s: %w", name, f.Name(), err)
		}
		out[name] = string(value)
	}
	return out, nil
}

// grow calls read with larger buffers until one is large enough.
func grow(read func([]byte) (int, error)) ([]byte, error) {
	for b := make([]byte, 256); ; b = make([]byte, 4*len(b)) {
		n, err := read(b)
		switch {
		case err == nil:
			return b[:n], nil
		case errors.Is(err, unix.ENOTSUP):
			return nil, nil
		case !errors.Is(err, unix.ERANGE) || len(b) > 1<<20:
			return nil, err
		}
	}
}

// writeAttributes sets extended attributes, except those that the file system cannot have.
func writeAttributes(f *os.File, attributes map[string]string) error {
	for name, value := range attributes {
		if err := unix.Fsetxattr(int(f.Fd()), name, []byte(value), 0); err != nil && !errors.Is(err, unix.ENOTSUP) && !denied(int(f.Fd()), err) {
			return fmt.Errorf("attribute %s of %s: %w", name, f.Name(), err)
		}
	}
	return nil
}

// setOwner sets the owner of a file, unless an NFS server denies that.
func setOwner(f *os.File, uid, gid int) error {
	if err := f.Chown(uid, gid); err != nil && !denied(int(f.Fd()), err) {
		return err
	}
	return nil
}
