package delivery

import (
	"archive/zip"
	"context"
	"errors"
	"io"
	"io/fs"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// markerName is the first entry of a plan's images file, by which build contexts recognize it. The file is a zip archive
// whose other entries are OCI archives.
const markerName = "berth-images"

// FileOf returns the name of the file with the images of a saved plan.
func FileOf(planFile string) string { return planFile + ".images" }

func entryName(u object.ImageUpload) string {
	return strings.ReplaceAll(u.Image+"@"+u.Digest, ":", "-") + ".tar"
}

// ToSave returns the images that have to be saved with a plan, or an error if some have not been built.
func (d *Delivery) ToSave(p *object.Plan) ([]object.ImageUpload, error) {
	for _, u := range p.Uploads {
		if u.Digest == "" {
			return nil, &object.Error{Code: object.CodeInvalid, Message: "the plan cannot be saved, because " + u.Address + " has not been built",
				Hint: "Add --build, which runs the Dockerfile and saves the image beside the plan."}
		}
	}
	return slices.DeleteFunc(distinct(p.Uploads), func(u object.ImageUpload) bool { return d.built[u.Image] == nil && d.From == nil }), nil
}

// Save writes the images file of a plan.
func (d *Delivery) Save(ctx context.Context, w io.Writer, images []object.ImageUpload) error {
	file := zip.NewWriter(w)
	if _, err := file.Create(markerName); err != nil {
		return err
	}
	for _, u := range images {
		entry, err := file.CreateHeader(&zip.FileHeader{Name: entryName(u), Method: zip.Store})
		if err != nil {
			return err
		}
		content, err := d.open(ctx, u)
		if err != nil {
			return err
		}
		_, err = io.Copy(entry, content)
		content.Close()
		if err != nil {
			return err
		}
	}
	return file.Close()
}

// openSaved returns the archive of an image in an images file, or fs.ErrNotExist.
func openSaved(name string, u object.ImageUpload) (io.ReadCloser, error) {
	file, err := zip.OpenReader(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if err != nil {
		return nil, damaged(name, err)
	}
	entry, err := file.Open(entryName(u))
	if err != nil {
		file.Close()
		return nil, err
	}
	return struct {
		io.Reader
		io.Closer
	}{entry, file}, nil
}

func damaged(name string, err error) error {
	return &object.Error{Code: object.CodeInvalid, Message: "cannot read the plan's images from " + name + ": " + err.Error(), Hint: "Copy the file again, or plan again with --build."}
}
