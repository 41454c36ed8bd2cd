package container

import (
	"errors"
	"io"
)

// Blob is an index, a manifest, a configuration or a layer of an image.
type Blob struct {
	Digest string
	Size   int64
}

// Import is a request to store a copy of an imported image.
type Import struct {
	Repository, MediaType string
	// Blobs are those of all its platforms. The first one has the image's digest.
	Blobs []Blob
	// Namespace is the only one that may use the image. If it is empty, all may.
	Namespace string
	// Tags are full names that the image takes from any other.
	Tags []string
	// Pulled means that another node has pulled it from Repository for Namespace. It then counts as pulled here, too.
	Pulled bool
	// Unpack prepares it for containers.
	Unpack bool
	// Fetch is called for each blob that the node lacks, in their order. It passes the content to write, which verifies
	// it and can be called again after an error.
	Fetch func(b Blob, write func(io.Reader) error) error
}

// Content describes an image that a node has pulled.
type Content struct {
	Repository, MediaType string
	// Blobs are those for the node's platform. The first one has the image's digest.
	Blobs []Blob
	// Unpacked has the sizes of the unpacked layers, by the digests of their blobs.
	Unpacked map[string]int64
	// Platforms are all that the image has, such as linux/amd64.
	Platforms []string
	// Volumes are the paths of its VOLUME instructions.
	Volumes []string
}

// ErrDamagedBlob is the error for content that does not have the digest or the size of its blob.
var ErrDamagedBlob = errors.New("its content does not match its digest")
