package clusters

import (
	"archive/tar"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

const officialFiles = "testdata/official/"

// archive returns the path of a stand-in for the image, for `berth image import`. The further packages are those that
// a Dockerfile would download.
func (o officialImage) archive(t *testing.T, tag string, further ...string) string {
	t.Helper()
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	return o.archiveBy(t, e2e.Root+"/examples/database/image/unpack.sh", tag, further...)
}

// archiveBy uses a script to put the packages into the root directory.
func (o officialImage) archiveBy(t *testing.T, unpack, tag string, further ...string) string {
	t.Helper()
	programs, config := o.layer(t, unpack, further), o.fullConfig()
	archive := cachedImageFile(t, ".tar", fmt.Sprintf("%s %s %+v", tag, programs, config))
	if _, err := os.Stat(archive); err == nil {
		return archive
	}
	layer, err := tarball.LayerFromFile(programs, tarball.WithMediaType(types.OCILayer))
	noError(t, err)
	image := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	image, err = mutate.ConfigFile(image, &v1.ConfigFile{OS: "linux", Architecture: runtime.GOARCH, RootFS: v1.RootFS{Type: "layers"}, Config: config})
	noError(t, err)
	image, err = mutate.AppendLayers(image, layer)
	noError(t, err)

	dir, err := layout.Write(t.TempDir(), empty.Index)
	noError(t, err)
	noError(t, dir.AppendImage(image, layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": tag})))
	noError(t, durable.Write(archive, 0o600, func(w io.Writer) error {
		out := tar.NewWriter(w)
		return errors.Join(out.AddFS(os.DirFS(string(dir))), out.Close())
	}))
	return archive
}

// fullConfig adds the variables that the table leaves out.
func (o officialImage) fullConfig() v1.Config {
	config := *o.config.DeepCopy()
	if !slices.ContainsFunc(config.Env, func(v string) bool { return strings.HasPrefix(v, "PATH=") }) {
		config.Env = append(config.Env, "PATH="+systemPath)
	}
	if o.locale != "" {
		config.Env = append(config.Env, "LANG="+o.locale)
	}
	return config
}

// layer returns the path of the image's only layer.
func (o officialImage) layer(t *testing.T, unpack string, further []string) string {
	const script = officialFiles + "layer.sh"
	settings := []string{
		"DEBIAN_SUITE=" + o.suite,
		"ACCOUNT=" + o.account,
		"LOCALE=" + o.locale,
		"DIRECTORIES=" + strings.Join(o.directories, "\n"),
		"FILES=" + strings.Join(o.files, " "),
	}
	packages := slices.Concat(o.packages, further)
	inputs := fmt.Sprint(settings, packages, contentOf(t, script), contentOf(t, unpack))
	for _, file := range o.files {
		inputs += contentOf(t, officialFiles+path.Base(file))
	}
	layer := cachedImageFile(t, ".tgz", inputs)
	once(t, ".", slices.Concat([]string{"env"}, settings, []string{"sh", script, unpack, layer}, packages)...)
	return layer
}

// cachedImageFile returns the path, beside the lab's systems, of the file that is made from some inputs.
func cachedImageFile(t *testing.T, extension, inputs string) string {
	cache, err := os.UserCacheDir()
	noError(t, err)
	return filepath.Join(cache, "berth", "lab", "images", fmt.Sprintf("%.16x%s", sha256.Sum256([]byte(inputs)), extension))
}

func contentOf(t *testing.T, file string) string {
	content, err := os.ReadFile(file)
	noError(t, err)
	return string(content)
}
