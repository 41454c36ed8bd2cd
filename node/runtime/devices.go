package runtime

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/containerd/containerd/v2/pkg/oci"
	specs "github.com/opencontainers/runtime-spec/specs-go"
	"tags.cncf.io/container-device-interface/pkg/cdi"

	"github.com/berthdev/berth/node/runtime/container"
)

// Devices returns the devices of this machine. If some CDI specifications cannot be read, it returns the
// other devices together with an error.
func (r *Runtime) Devices() (container.Devices, error) { return findDevices("/dev", r.cfg.CDIDirs) }

func findDevices(dev string, cdiDirs []string) (container.Devices, error) {
	out := container.Devices{Paths: deviceFiles(dev)}
	known, err := readCDI(cdiDirs)
	if known == nil {
		return out, err
	}
	// Vendors list a device under several names, such as its index and its UUID.
	var counted []*cdi.Device
	for _, name := range slices.Sorted(slices.Values(known.ListDevices())) {
		d := known.GetDevice(name)
		same := func(other *cdi.Device) bool {
			return other.GetSpec().Kind == d.GetSpec().Kind && reflect.DeepEqual(other.ContainerEdits, d.ContainerEdits)
		}
		if d.Name == "all" || slices.ContainsFunc(counted, same) {
			out.Aliases = append(out.Aliases, name)
			continue
		}
		counted, out.Counted = append(counted, d), append(out.Counted, name)
	}
	return out, err
}

// readCDI reads the specifications of the Container Device Interface. The error describes those that it
// has skipped.
func readCDI(dirs []string) (*cdi.Cache, error) {
	if len(dirs) == 0 {
		dirs = cdi.DefaultSpecDirs
	}
	known, err := cdi.NewCache(cdi.WithAutoRefresh(false), cdi.WithSpecDirs(dirs...))
	if err != nil {
		return nil, err
	}
	var errs []error
	byFile := known.GetErrors()
	for _, file := range slices.Sorted(maps.Keys(byFile)) {
		errs = append(errs, byFile[file]...)
	}
	return known, errors.Join(errs...)
}

// privateDevices are the entries of /dev that each container has for itself.
var privateDevices = []string{"pts", "shm", "mqueue", "stdin", "stdout", "stderr"}

// deviceFiles returns the device files at or below a path, and the links to them, sorted.
func deviceFiles(root string) (out []string) {
	_ = filepath.WalkDir(root, func(file string, e fs.DirEntry, err error) error {
		switch {
		case err != nil: // a device has been unplugged meanwhile
		case file != root && slices.Contains(privateDevices, e.Name()):
			if e.IsDir() {
				return fs.SkipDir
			}
		case e.Type()&fs.ModeDevice != 0:
			out = append(out, file)
		case e.Type()&fs.ModeSymlink != 0:
			if s, err := os.Stat(file); err == nil && s.Mode()&fs.ModeDevice != 0 {
				out = append(out, file)
			}
		}
		return nil
	})
	slices.Sort(out)
	return out
}

// addDevices gives a container its devices. It must be the last edit of the spec, because CDI adds to its
// environment, mounts and groups.
func (r *Runtime) addDevices(spec *oci.Spec, s container.Spec) error {
	for _, d := range s.Devices {
		if err := addDeviceFiles(spec, d); err != nil {
			return fmt.Errorf("device %s: %w", d.Source, err)
		}
	}
	if len(s.CDIDevices) == 0 {
		return nil
	}
	known, skipped := readCDI(r.cfg.CDIDirs)
	if known == nil {
		return skipped
	}
	switch unknown, err := known.InjectDevices(spec, s.CDIDevices...); {
	case len(unknown) > 0:
		return errors.Join(fmt.Errorf("no CDI specification in %s has the device %s", strings.Join(known.GetSpecDirectories(), " or "), strings.Join(unknown, ", ")), skipped)
	case err != nil:
		return fmt.Errorf("device %s: %w", strings.Join(s.CDIDevices, ", "), err)
	}
	return nil
}

func addDeviceFiles(spec *oci.Spec, d container.Device) error {
	root, err := filepath.EvalSymlinks(d.Source)
	if errors.Is(err, fs.ErrNotExist) {
		return errors.New("it does not exist on this node")
	} else if err != nil {
		return err
	}
	files := deviceFiles(root)
	if len(files) == 0 {
		return errors.New("it is neither a device nor a directory with devices; mount other files as a volume with host_path")
	}
	for _, file := range files {
		resolved, err := filepath.EvalSymlinks(file)
		if err != nil {
			return err
		}
		device, err := oci.DeviceFromPath(resolved)
		if err != nil {
			return err
		}
		device.Path = path.Join(cmp.Or(d.Target, d.Source), strings.TrimPrefix(file, root))
		spec.Linux.Devices = append(slices.DeleteFunc(spec.Linux.Devices, func(x specs.LinuxDevice) bool { return x.Path == device.Path }), *device)
		spec.Linux.Resources.Devices = append(spec.Linux.Resources.Devices,
			specs.LinuxDeviceCgroup{Allow: true, Type: device.Type, Major: &device.Major, Minor: &device.Minor, Access: "rwm"})
	}
	return nil
}
