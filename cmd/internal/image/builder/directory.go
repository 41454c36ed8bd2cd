package builder

import (
	"archive/tar"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// directory is a temporary directory for the files of an image. No path leads out of it.
type directory struct{ *os.Root }

func newDirectory() (directory, error) {
	name, err := os.MkdirTemp("", "berth-image-*")
	if err != nil {
		return directory{}, err
	}
	root, err := os.OpenRoot(name)
	if err != nil {
		return directory{}, errors.Join(err, os.Remove(name))
	}
	return directory{root}, nil
}

func (d directory) discard() {
	d.Close()
	os.RemoveAll(d.Name())
}

// blobPath returns the path of a blob in an OCI layout.
func blobPath(d digest.Digest) string {
	return ocispec.ImageBlobsDir + "/" + strings.Replace(d.String(), ":", "/", 1)
}

// unpack stores the regular files of a tar archive, except those that are named after a known layer.
func (d directory) unpack(archive io.Reader, known map[string]object.ImageBlob) error {
	links := map[string]string{}
	entries := tar.NewReader(archive)
	for {
		h, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return d.addLinks(links)
		}
		if err != nil {
			return err
		}
		if _, skip := known["sha256:"+path.Base(h.Name)]; skip {
			continue
		}
		switch h.Typeflag {
		case tar.TypeSymlink: // Docker before 25 uses it for a repeated layer.
			links[h.Name] = path.Join(path.Dir(h.Name), h.Linkname)
		case tar.TypeReg:
			if err := d.store(h.Name, entries); err != nil {
				return err
			}
		}
	}
}

// addLinks creates hard links, because symbolic links need privileges on Windows.
func (d directory) addLinks(targets map[string]string) error {
	for name, target := range targets {
		if err := d.MkdirAll(path.Dir(name), 0o700); err != nil {
			return err
		}
		if err := d.Link(target, name); err != nil {
			return err
		}
	}
	return nil
}

func (d directory) store(name string, content io.Reader) error {
	if err := d.MkdirAll(path.Dir(name), 0o700); err != nil {
		return err
	}
	f, err := d.Create(name)
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Close())
}

func readJSON[T ocispec.Index | ocispec.Manifest | ocispec.Image | []exported](d directory, name string) (out T, err error) {
	text, err := d.ReadFile(name)
	if err != nil {
		return out, err
	}
	if err := json.Unmarshal(text, &out); err != nil {
		return out, fmt.Errorf("the file %s of the image is damaged: %w", name, err)
	}
	return out, nil
}
