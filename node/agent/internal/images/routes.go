package images

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/respond"
	"github.com/berthdev/berth/node/runtime/container"
)

// Register adds the routes for images to the node's API. restricted admits only masters and administrators.
func (m *Manager) Register(mux *http.ServeMux, restricted func(http.HandlerFunc) http.HandlerFunc) {
	mux.HandleFunc("POST /v1/images", restricted(m.importImages))
	mux.HandleFunc("GET /v1/images", restricted(m.listImages))
	if m.cfg.Store != nil {
		mux.HandleFunc("POST /v1/imports", restricted(m.receiveImport))
		mux.HandleFunc("DELETE /v1/imports/{digest}", restricted(m.dropImport))
		mux.HandleFunc("GET /v1/blobs/{digest}", m.serveBlob)
	}
	if store, ok := m.cfg.Store.(Describer); ok {
		mux.HandleFunc("GET /v1/images/pulled", restricted(describePulled(store)))
	}
}

func (m *Manager) importImages(w http.ResponseWriter, r *http.Request) {
	names, err := m.cfg.Runtime.ImportImage(r.Context(), r.Body)
	if err != nil {
		respond.Error(w, err)
		return
	}
	m.cfg.Log.Info("images imported", "names", names)
	m.announceImages(r.Context())
	out := object.NodeImages{Node: m.cfg.Node}
	for _, name := range names {
		out.Images = append(out.Images, object.Image{Name: name})
	}
	respond.JSON(w, http.StatusOK, out)
}

func (m *Manager) listImages(w http.ResponseWriter, r *http.Request) {
	list, err := m.cfg.Runtime.ListImages(r.Context())
	if err != nil {
		respond.Error(w, err)
		return
	}
	m.reportImages(r.Context(), list) // a plan asks for them, and another program may have imported some
	out := object.NodeImages{Node: m.cfg.Node}
	for _, i := range list {
		origin := object.ImageImported
		if i.Pulled {
			origin = object.ImagePulled
		}
		out.Images = append(out.Images, object.Image{Name: i.Name, Digest: i.Digest, Size: object.Bytes(i.Size), Origin: origin})
	}
	respond.JSON(w, http.StatusOK, out)
}

func (m *Manager) receiveImport(w http.ResponseWriter, r *http.Request) {
	var c object.ImageCopy
	head := json.NewDecoder(r.Body)
	if err := head.Decode(&c); err != nil || c.Image.Import == nil || len(c.Image.Import.Blobs) == 0 {
		respond.Error(w, object.Errorf(object.CodeInvalid, object.Ref{}, "the request does not describe an imported image"))
		return
	}
	err := m.storeImport(r.Context(), c, io.MultiReader(head.Buffered(), r.Body), nil)
	_, _ = io.Copy(io.Discard, r.Body) // or the master would see a reset instead of the answer
	if err != nil {
		respond.Error(w, err)
		return
	}
	m.cfg.Log.Info("images imported", "names", c.Image.Names(), "namespace", c.Image.Namespace)
	respond.JSON(w, http.StatusOK, object.NodeImages{Node: m.cfg.Node})
}

func (m *Manager) dropImport(w http.ResponseWriter, r *http.Request) {
	if err := m.cfg.Store.DropImage(r.Context(), r.PathValue("digest"), r.URL.Query().Get("namespace")); err != nil {
		respond.Error(w, err)
		return
	}
	m.announceImages(r.Context())
	respond.JSON(w, http.StatusOK, object.NodeImages{Node: m.cfg.Node})
}

// serveBlob sends a blob to another node or to a master. TLS has verified their certificates.
func (m *Manager) serveBlob(w http.ResponseWriter, r *http.Request) {
	blob, out := r.PathValue("digest"), &respond.Stream{To: w}
	if r.TLS == nil || len(r.TLS.PeerCertificates) == 0 || !object.IsDigest(blob) {
		respond.Error(w, object.Errorf(object.CodeForbidden, object.Ref{}, "reading a blob requires its digest and a certificate of the cluster"))
		return
	}
	err := m.cfg.Store.SendBlob(r.Context(), blob, out)
	switch {
	case errors.Is(err, container.ErrDamagedBlob):
		_ = http.NewResponseController(w).Flush() // the receiver finds the damage, too
		m.repairImport(context.WithoutCancel(r.Context()), r.URL.Query().Get("namespace"), r.URL.Query().Get("image"), blob)
	case err != nil && !out.Begun:
		respond.Error(w, object.Errorf(object.CodeNotFound, object.Ref{}, "%w", err))
	}
}

// describePulled answers with a pulled image in the form of an import, which the leader can have copied to other nodes.
func describePulled(store Describer) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		namespace := r.URL.Query().Get("namespace")
		content, err := store.DescribePulled(r.Context(), namespace, r.URL.Query().Get("image"))
		if container.IsImageFault(err, container.ImageAbsent) {
			err = object.Errorf(object.CodeNotFound, object.Ref{}, "%w", err)
		}
		if err != nil {
			respond.Error(w, err)
			return
		}
		out := object.ImageRecordSpec{Namespace: namespace, Digest: content.Blobs[0].Digest,
			Import: &object.ImageImport{Repository: content.Repository, MediaType: content.MediaType}}
		for _, b := range content.Blobs {
			out.Import.Blobs = append(out.Import.Blobs, object.ImageBlob{Digest: b.Digest, Size: object.Bytes(b.Size), Unpacked: object.Bytes(content.Unpacked[b.Digest])})
		}
		out.Config.Volumes = slices.Sorted(slices.Values(content.Volumes))
		for _, platform := range content.Platforms {
			os, arch, _ := strings.Cut(platform, "/")
			out.Config.Add(os, arch, slices.Values(content.Volumes))
		}
		respond.JSON(w, http.StatusOK, out)
	}
}
