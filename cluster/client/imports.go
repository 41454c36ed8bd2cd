package client

import (
	"context"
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
		k := call{method: http.MethodPost, path: "/v1/images", contentType: "application/x-tar", repeatable: true}
		k.body = func() (io.ReadCloser, error) { return archive.Open(blobs), nil }
		if namespace != "" {
			k.query = url.Values{"namespace": {namespace}}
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
