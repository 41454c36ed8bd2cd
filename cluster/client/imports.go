package client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/internal/imagearchive"
	"github.com/berthdev/berth/cluster/object"
)

// Imported is the result of an import.
type Imported struct {
	// Images are those in the archive.
	Images []object.ImageRecordSpec
	// Nodes has the images or the error of each node that the masters have tried.
	Nodes []object.NodeImages
	// Size is that of all blobs, and Uploaded that of the blobs which the cluster lacked.
	Size, Uploaded object.Bytes
}

// ImportArchive imports an OCI or Docker archive into a namespace, or for the whole cluster if that is empty. It keeps
// the archive in a temporary file, and uploads only the layers that the cluster lacks.
func (c *Client) ImportArchive(ctx context.Context, namespace string, r io.Reader) (out Imported, err error) {
	archive, err := imagearchive.Read(r, imagearchive.Options{})
	if err != nil {
		return out, err
	}
	defer archive.Close()
	return c.importArchive(ctx, namespace, archive, false)
}

// ImageArchive is a verified image archive in a temporary file.
type ImageArchive struct{ archive *imagearchive.Archive }

// ErrLayersLeftOut says that an upload needs layers that its archive has left out.
var ErrLayersLeftOut = errors.New("the archive leaves out layers that the cluster lacks")

// ReadImageArchive reads an OCI or Docker archive, which may leave out the known layers. The caller must close the result.
func ReadImageArchive(r io.Reader, known map[string]object.ImageBlob) (*ImageArchive, error) {
	archive, err := imagearchive.Read(r, imagearchive.Options{Known: known})
	if err != nil {
		return nil, err
	}
	return &ImageArchive{archive}, nil
}

// Images returns the images of the archive. There is at least one.
func (a *ImageArchive) Images() []object.ImageRecordSpec { return a.archive.Images }

// Close deletes the temporary file.
func (a *ImageArchive) Close() { a.archive.Close() }

// UploadImage imports the image of an archive that a plan needs. It returns CodeExists if another build has the tag.
func (c *Client) UploadImage(ctx context.Context, u object.ImageUpload, from *ImageArchive) (Imported, error) {
	archive, err := from.archive.Only(u.Digest, u.Image)
	if err != nil {
		return Imported{}, object.Errorf(object.CodeInvalid, object.Ref{}, "cannot upload %s: %w", u.Image, err)
	}
	return c.importArchive(ctx, u.Namespace, archive, u.Replace)
}

func (c *Client) importArchive(ctx context.Context, namespace string, archive *imagearchive.Archive, replace bool) (out Imported, err error) {
	all := archive.Blobs()
	var missing object.ImageBlobs
	err = c.request(ctx, call{method: http.MethodPost, path: "/v1/images/missing", repeatable: true}, object.ImageBlobs{Namespace: namespace, Blobs: all}, &missing)
	switch older := object.IsCode(err, object.CodeNotFound); {
	case older && namespace == "":
		missing.Blobs = all
	case older:
		return out, errNoImageRecords()
	case err != nil:
		return out, err
	}
	out.Images, out.Size = archive.Images, (&object.ImageImport{Blobs: all}).Size()
	upload := func(blobs []object.ImageBlob) error {
		if slices.ContainsFunc(blobs, func(b object.ImageBlob) bool { return archive.Blob(b.Digest) == nil }) {
			return ErrLayersLeftOut
		}
		k := call{method: http.MethodPost, path: "/v1/images", query: url.Values{}, contentType: "application/x-tar", repeatable: true}
		k.body = func() (io.ReadCloser, error) { return archive.Open(blobs), nil }
		if namespace != "" {
			k.query.Set("namespace", namespace)
		}
		if replace {
			k.query.Set("replace", "true")
		}
		var page object.ImagesPage
		err := c.request(ctx, k, nil, &page)
		out.Nodes, out.Uploaded = page.Items, (&object.ImageImport{Blobs: blobs}).Size()
		return err
	}
	err = upload(missing.Blobs)
	// The nodes that had the other layers may have lost them.
	if len(missing.Blobs) < len(all) && (object.IsCode(err, object.CodeInvalid) || slices.ContainsFunc(out.Nodes, lacksBlob)) {
		err = upload(all)
	}
	return out, err
}

func lacksBlob(n object.NodeImages) bool {
	return n.Error != nil && n.Error.Code == object.CodeNotFound
}

func errNoImageRecords() error {
	return &object.Error{Code: object.CodeInvalid, Message: "these masters run an earlier release, which does not record imported images", Hint: "Upgrade the masters and the nodes first."}
}

// RemoveImages removes imported images, and returns their names.
func (c *Client) RemoveImages(ctx context.Context, req object.ImageRemoval) ([]string, error) {
	const path = "/v1/images/remove"
	var out object.ImageRemoval
	err := c.exchange(ctx, http.MethodPost, path, nil, req, &out)
	if object.IsCode(err, object.CodeNotFound) && strings.Contains(err.Error(), path) {
		err = errNoImageRecords()
	}
	return out.Images, err
}

// RecordImage records the configuration of an image that is pinned without a plan.
func (c *Client) RecordImage(ctx context.Context, image object.ImageRecordSpec) error {
	return c.request(ctx, call{method: http.MethodPost, path: "/v1/images/configs", repeatable: true}, image, nil)
}

// ImageSource returns where a node finds an image of a namespace, or CodeNotFound if it was not imported. Only nodes may call it.
func (c *Client) ImageSource(ctx context.Context, namespace, image string) (object.ImageCopy, error) {
	var out object.ImageCopy
	err := c.exchange(ctx, http.MethodGet, "/v1/images/source", url.Values{"namespace": {namespace}, "image": {image}}, nil, &out)
	return out, err
}

// OpenBlob reads a blob of an imported image from a node, through a master. Only nodes may call it.
func (c *Client) OpenBlob(ctx context.Context, node, digest string, query url.Values) (io.ReadCloser, error) {
	r, err := c.do(ctx, call{method: http.MethodGet, path: "/v1/nodes/" + url.PathEscape(node) + "/blobs/" + digest, query: query})
	if err != nil {
		return nil, err
	}
	return r.Body, nil
}
