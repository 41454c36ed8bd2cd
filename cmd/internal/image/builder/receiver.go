package builder

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// receiver is a registry on loopback that stores one image in a directory, and serves no content. Other users of the
// machine can reach it, so it trusts only the digests that the builder reports.
type receiver struct {
	tag       string // to which the builder pushes
	dir       directory
	server    *http.Server
	contacted atomic.Bool

	mu       sync.Mutex
	wanted   []digest.Digest // it claims to have all other blobs
	manifest digest.Digest
}

// contactTimeout ends the retries of an engine that has another loopback interface, as a rootless one does.
const contactTimeout = 2 * time.Second

func startReceiver(dir directory) (*receiver, error) {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	repository := "/berth-" + strings.ToLower(rand.Text())
	r := &receiver{tag: listener.Addr().String() + repository + ":tmp-export", dir: dir}
	routes := http.NewServeMux()
	routes.HandleFunc("GET /v2/{$}", func(http.ResponseWriter, *http.Request) {})
	routes.HandleFunc("HEAD /v2"+repository+"/blobs/{digest}", r.describeBlob)
	routes.HandleFunc("POST /v2"+repository+"/blobs/uploads/{$}", beginUpload)
	routes.HandleFunc("PATCH /v2"+repository+"/blobs/uploads/{id}", r.continueUpload)
	routes.HandleFunc("PUT /v2"+repository+"/blobs/uploads/{id}", func(w http.ResponseWriter, q *http.Request) { r.finishUpload(w, q) })
	routes.HandleFunc("HEAD /v2"+repository+"/manifests/{id}", http.NotFound)
	routes.HandleFunc("PUT /v2"+repository+"/manifests/{id}", r.putManifest)
	r.server = &http.Server{Handler: routes, ReadHeaderTimeout: time.Minute, ConnState: func(net.Conn, http.ConnState) { r.contacted.Store(true) }}
	go func() { _ = r.server.Serve(listener) }() // It returns an error when it is closed.
	return r, nil
}

func (r *receiver) close() { r.server.Close() }

// receive runs a push that brings the manifest, and at least the wanted blobs.
func (r *receiver) receive(ctx context.Context, b *Builder, wanted []digest.Digest) error {
	r.mu.Lock()
	r.wanted = wanted
	r.mu.Unlock()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	giveUp := time.AfterFunc(contactTimeout, func() {
		if !r.contacted.Load() {
			cancel()
		}
	})
	defer giveUp.Stop()
	return b.run(ctx, nil, "push", r.tag)
}

// manifestOf returns the received manifest if it belongs to an image. An upload later checks the layers against its configuration.
func (r *receiver) manifestOf(image dockerImage) (ocispec.Manifest, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	manifest, err := readJSON[ocispec.Manifest](r.dir, blobPath(r.manifest))
	if err != nil {
		return manifest, err
	}
	isSame := image.ID == r.manifest || image.ID == manifest.Config.Digest
	if !isSame || len(manifest.Layers) != len(image.RootFS.Layers) {
		return manifest, errNotOneImage
	}
	return manifest, nil
}

func (r *receiver) describeBlob(w http.ResponseWriter, q *http.Request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d := digest.Digest(q.PathValue("digest"))
	size := int64(1) // The sizes in the manifest are not used.
	if info, err := r.dir.Stat(blobPath(d)); err == nil {
		size = info.Size()
	} else if slices.Contains(r.wanted, d) {
		http.NotFound(w, q)
		return
	}
	w.Header().Set("Docker-Content-Digest", d.String())
	w.Header().Set("Content-Length", fmt.Sprint(size))
}

func beginUpload(w http.ResponseWriter, q *http.Request) { acceptUpload(w, q.URL.Path+rand.Text(), 0) }

func acceptUpload(w http.ResponseWriter, location string, size int64) {
	w.Header().Set("Location", location)
	w.Header().Set("Docker-Upload-UUID", path.Base(location))
	w.Header().Set("Range", fmt.Sprint("0-", max(0, size-1)))
	w.WriteHeader(http.StatusAccepted)
}

func (r *receiver) continueUpload(w http.ResponseWriter, q *http.Request) {
	size, err := r.appendBody(q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	acceptUpload(w, q.URL.Path, size)
}

func (r *receiver) putManifest(w http.ResponseWriter, q *http.Request) {
	d := r.finishUpload(w, q)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.manifest = d
}

func (r *receiver) finishUpload(w http.ResponseWriter, q *http.Request) digest.Digest {
	d, err := r.storeBlob(q)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return ""
	}
	w.Header().Set("Docker-Content-Digest", d.String())
	w.WriteHeader(http.StatusCreated)
	return d
}

func uploadFile(q *http.Request) string {
	return "upload-" + digest.FromString(q.PathValue("id")).Encoded()
}

// appendBody returns the size of the upload so far.
func (r *receiver) appendBody(q *http.Request) (int64, error) {
	f, err := r.dir.OpenFile(uploadFile(q), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return 0, err
	}
	_, copyErr := io.Copy(f, q.Body)
	size, err := f.Seek(0, io.SeekEnd)
	return size, errors.Join(copyErr, err, f.Close())
}

// storeBlob ends an upload, and names its file after the digest of its content.
func (r *receiver) storeBlob(q *http.Request) (digest.Digest, error) {
	if _, err := r.appendBody(q); err != nil {
		return "", err
	}
	f, err := r.dir.Open(uploadFile(q))
	if err != nil {
		return "", err
	}
	defer f.Close()
	d, err := digest.FromReader(f)
	if err != nil {
		return "", err
	}
	if err := r.dir.MkdirAll(path.Dir(blobPath(d)), 0o700); err != nil {
		return "", err
	}
	return d, r.dir.Rename(uploadFile(q), blobPath(d))
}
