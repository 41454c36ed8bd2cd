package runtime

import (
	"cmp"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strconv"

	specs "github.com/opencontainers/runtime-spec/specs-go"

	"github.com/berthdev/berth/node/runtime/container"
)

// ociMounts converts mounts, in an order in which none hides another.
func ociMounts(list []container.Mount) ([]specs.Mount, error) {
	var out []specs.Mount
	for _, m := range list {
		if !path.IsAbs(m.Target) {
			return nil, fmt.Errorf("mount path %q must begin with /", m.Target)
		}
		options := []string{"rw"}
		if m.ReadOnly {
			options[0] = "ro"
		}
		if m.NoExec {
			options = append(options, "noexec")
		}
		if m.Tmpfs {
			options = append(options, "nosuid", "nodev", "mode="+strconv.FormatUint(uint64(cmp.Or(m.Mode, 0o1777)), 8))
			if m.Size > 0 {
				options = append(options, "size="+strconv.FormatInt(m.Size, 10))
			}
			out = append(out, specs.Mount{Destination: path.Clean(m.Target), Type: "tmpfs", Source: "tmpfs", Options: options})
			continue
		}
		if !filepath.IsAbs(m.Source) {
			return nil, fmt.Errorf("the source %q of the mount at %s must begin with /", m.Source, m.Target)
		}
		if _, err := os.Stat(m.Source); err != nil {
			return nil, fmt.Errorf("cannot mount at %s: %w", m.Target, err)
		}
		out = append(out, specs.Mount{Destination: path.Clean(m.Target), Type: "bind", Source: m.Source, Options: append([]string{"rbind", "rprivate"}, options...)})
	}
	shallowFirst(out)
	return out, nil
}
