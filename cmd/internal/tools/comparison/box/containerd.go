package box

import (
	"context"
	"errors"
	"fmt"
	"os"
)

const containerdConfig = `version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]

[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "` + pauseImage + `"
restrict_oom_score_adj = true
disable_apparmor = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = %q }
`

const cniConfig = `{
  "cniVersion": "1.0.0",
  "name": "pods",
  "plugins": [
    {
      "type": "bridge", "bridge": "cni0", "isDefaultGateway": true, "hairpinMode": true,
      "ipam": {"type": "host-local", "subnet": "` + PodPrefix + `0.0/24"}
    },
    {"type": "portmap", "capabilities": {"portMappings": true}}
  ]
}`

// StartContainerd starts containerd at its default socket in the box's /run, and imports the images into a namespace.
func (b *Box) StartContainerd(ctx context.Context, namespace string) error {
	config := fmt.Sprintf(containerdConfig, b.Path("cni"))
	if err := errors.Join(b.Write("cni/10.conflist", cniConfig), b.Write("containerd.toml", config)); err != nil {
		return err
	}
	if err := b.start("containerd", "containerd", "--config", b.Path("containerd.toml")); err != nil {
		return err
	}
	err := b.Await(ctx, "containerd", func() bool {
		_, err := os.Stat("/run/containerd/containerd.sock")
		return err == nil
	})
	if err != nil {
		return err
	}
	for _, archive := range []string{b.Archive, b.PauseArchive} {
		if err := b.Do(ctx, "ctr", "--namespace", namespace, "images", "import", archive); err != nil {
			return err
		}
	}
	return nil
}
