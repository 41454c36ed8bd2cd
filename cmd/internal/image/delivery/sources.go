package delivery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// importsOf returns the records of the imported images that the caller may read.
func importsOf(ctx context.Context, cluster *client.Client) ([]*object.ImageRecord, error) {
	records, err := client.List[*object.ImageRecord](ctx, cluster, object.KindImageRecord, client.ListOptions{})
	return slices.DeleteFunc(records, func(r *object.ImageRecord) bool { return r.Spec.Import == nil }), err
}

// holder is a cluster that has an image in some namespace.
type holder struct {
	cluster *client.Client
	record  object.ImageRecordSpec
}

// holders returns at least one place from which an image can be copied. It searches by digest, because any
// team can upload any content under a tag.
func (d *Delivery) holders(ctx context.Context, u object.ImageUpload) (out []holder, err error) {
	for _, cluster := range []*client.Client{d.From, d.Cluster} {
		if cluster == nil {
			continue
		}
		records, err := importsOf(ctx, cluster)
		if err != nil {
			return nil, fmt.Errorf("cannot list the images of the cluster at %s: %w", cluster.Context().Address, err)
		}
		for _, r := range records {
			if r.Spec.Digest == u.Digest {
				out = append(out, holder{cluster, r.Spec})
			}
		}
	}
	if len(out) > 0 {
		return out, nil
	}
	e := &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("the promoted image %s@%s is in no namespace that you may read", u.Image, u.Digest),
		Hint: "A promotion never builds. Name a cluster that has the image with --images-from, or copy it with berth image save and berth image import."}
	if d.File != "" {
		e.Message = fmt.Sprintf("the plan needs the image %s, and %s is missing or lacks it", u.Image, d.File)
		e.Hint = "Keep that file beside the plan, or name a cluster that has the image with --images-from."
	}
	return nil, e
}

// configOf returns the configuration of a promoted image. A plan that is only reviewed can do without it.
func (d *Delivery) configOf(ctx context.Context, u object.ImageUpload) (object.ImageConfig, error) {
	holders, err := d.holders(ctx, u)
	switch {
	case err == nil:
		return holders[0].record.Config, nil
	case object.IsCode(err, object.CodeNotFound) && !d.Build && d.From == nil:
		fmt.Fprintf(d.Progress, "Note: this cluster lacks %s, so the apply needs --images-from.\n", cmp.Or(u.Address, u.Image))
		return object.ImageConfig{}, nil
	}
	return object.ImageConfig{}, err
}

// open returns a complete archive of an image: from the builder, the file of a saved plan or a cluster.
func (d *Delivery) open(ctx context.Context, u object.ImageUpload) (io.ReadCloser, error) {
	if b := d.built[u.Image]; b != nil {
		return b.image.Open(ctx, nil)
	}
	if d.File != "" {
		if content, err := openSaved(d.File, u); !errors.Is(err, fs.ErrNotExist) {
			return content, err
		}
	}
	holders, err := d.holders(ctx, u)
	for _, h := range holders {
		var content io.ReadCloser
		if content, err = h.cluster.SaveImage(ctx, cmp.Or(h.record.Namespace, u.Namespace), u.Image+"@"+u.Digest); err == nil {
			return content, nil
		}
	}
	return nil, err
}
