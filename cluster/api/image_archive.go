package api

import (
	"context"
	"fmt"
	"net/http"

	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

const imageArchivePath = "/v1/images/archive"

// getImageArchive sends a built or imported image as an OCI archive.
func (s *Server) getImageArchive(w http.ResponseWriter, r *http.Request) error {
	ctx, stop := s.untilClosing(r.Context())
	defer stop()
	namespace, name := r.URL.Query().Get("namespace"), r.URL.Query().Get("image")
	if err := s.catchUp(ctx); err != nil {
		return err
	}
	if err := s.maySaveImages(ctx, namespace); err != nil {
		return err
	}
	record := plan.NewImportedImages(s.Cluster.Snapshot().ImportedImages()).Find(namespace, name)
	if record == nil {
		return &object.Error{Code: object.CodeNotFound, Message: fmt.Sprintf("no image %q was built or imported", brief.Cut(name, auditMessage)),
			Hint: "Check the name and the namespace with: berth get image_records"}
	}
	out := &archiveResponse{to: w, begin: func() {
		noteOf(ctx).objects = []object.Ref{record.Ref()}
		s.beginStream(r, record.Spec.Names()[0])
		w.Header().Set("Content-Type", "application/x-tar")
	}}
	err := s.imports("images").Export(ctx, record.Spec, out)
	if err != nil && out.begun {
		s.Log.Warn("cannot send the whole image", "image", record.Spec.Names()[0], "error", err)
		_ = http.NewResponseController(w).Flush() // without any response, the client would repeat the request
		panic(http.ErrAbortHandler)               // the client must not take half an archive for a whole one
	}
	return err
}

// maySaveImages returns an error unless the client could also read the images of a namespace through a pod. The right to
// read objects is not enough, because an image may contain source code and keys.
func (s *Server) maySaveImages(ctx context.Context, namespace string) error {
	if namespace == "" {
		return s.requireClusterImages(ctx, "read the images of")
	}
	if err := checkImageNamespace(namespace); err != nil {
		return err
	}
	if writesWorkloads(s.reader(ctx).May, namespace) {
		return nil
	}
	exec := object.Right{May: object.MayExec, Kind: object.KindPod, Namespace: namespace}
	return s.checkRight(ctx, object.Ref{Kind: object.KindNamespace, Name: namespace}, exec, "read the images of")
}

// archiveResponse calls begin before its first write.
type archiveResponse struct {
	to    http.ResponseWriter
	begin func()
	begun bool
}

func (a *archiveResponse) Write(p []byte) (int, error) {
	if !a.begun {
		a.begun = true
		a.begin()
	}
	return a.to.Write(p)
}
