package box

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/node/ociarchive"
)

const (
	// Image runs its argument as a shell script. It has BusyBox, the web server app, and two commands:
	// "say KEY VALUE" sends a line to ReportPort, and "idle [KEY VALUE]" waits for SIGTERM and then says its arguments.
	Image = "localhost/box:1"
	// ReportPort is a port of Host.
	ReportPort = "9999"

	pauseImage = "localhost/pause:1"
)

var imageFiles = map[string]string{
	"bin/say": `#!/bin/sh
echo "$*" | nc ` + Host + " " + ReportPort + "\n",
	"bin/idle": `#!/bin/sh
trap '[ -z "$1" ] || say "$@"; exit 0' TERM
sleep 3600 & wait
`,
	"etc/passwd":           "root:x:0:0::/root:/bin/sh\napp:x:1000:1001::/home/app:/bin/sh\n",
	"etc/group":            "root:x:0:\napp:x:1001:\nextra:x:1002:app\n",
	"etc/app/default.conf": "image\n",
}

func (l *Launcher) buildImage(ctx context.Context) error {
	root := l.files.ImageRoot
	for name, text := range imageFiles {
		path := filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o755)); err != nil {
			return err
		}
	}
	build := exec.CommandContext(ctx, "go", "build", "-o", filepath.Join(root, "bin/app"), "./cmd/internal/tools/comparison/app")
	build.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := build.CombinedOutput(); err != nil {
		return fmt.Errorf("cannot build the image's web server: %w\n%s", err, out)
	}
	applets, err := l.bed.Run(ctx, "busybox", "--list")
	if err != nil {
		return err
	}
	for applet := range strings.FieldsSeq(applets.Output) {
		if err := os.Symlink("../busybox", filepath.Join(root, "bin", applet)); err != nil {
			return err
		}
	}
	return writeArchive(l.files.Archive, Image, "busybox", ociarchive.Config{
		Entrypoint: []string{"sh", "-c"},
		Args:       []string{"exec idle"},
		Env:        []string{"PATH=/bin", "FROM_IMAGE=image"},
		Root:       root,
	})
}

// buildPauseImage builds the image that holds the namespaces of a Kubernetes pod.
func (l *Launcher) buildPauseImage() error {
	return writeArchive(l.files.PauseArchive, pauseImage, "catatonit", ociarchive.Config{Entrypoint: []string{"/catatonit", "-P"}})
}

func writeArchive(path, image, program string, config ociarchive.Config) error {
	binary, err := exec.LookPath(program)
	if err != nil {
		return err
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	return errors.Join(ociarchive.Write(f, image, binary, config), f.Close())
}
