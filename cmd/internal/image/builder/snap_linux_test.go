package builder

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// confinedDocker fails unless the files of a build are in the directory that a snap shares with its user.
const confinedDocker = `#!/bin/sh
for word; do
	case $word in
	"$HOME"/snap/docker/common/*) ;;
	/*) exit 1 ;;
	esac
done
`

//tier:basic
func TestDockerFromSnap(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("PATH", home)
	t.Setenv("TMPDIR", "")
	err := errors.Join(
		os.MkdirAll(home+"/snap/docker/common", 0o700),
		os.WriteFile(home+"/Dockerfile", nil, 0o600),
		os.WriteFile(home+"/snap/snap", []byte(confinedDocker), 0o700),
		os.Symlink("snap/snap", home+"/docker"))
	if err != nil {
		t.Fatal(err)
	}
	b := &Builder{program: docker}
	image, err := b.Build(t.Context(), Request{Ref: "shop:1", Context: filepath.Join(b.TempDir(), "context"), Dockerfile: home + "/Dockerfile"})
	if err != nil {
		t.Fatal(err)
	}
	image.Close()
}
