package api

import (
	"context"
	"io"

	"github.com/berthdev/berth/cluster/internal/imports"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// ImageBackups is a Backups that also stores images.
type ImageBackups interface {
	Backups
	// ReadImage writes the archive that BackupStore.WriteImage has written for an image.
	ReadImage(ctx context.Context, store BackupStore, image object.ImageRecordSpec, w io.Writer) error
}

// RunningImages returns the built and imported images that the workloads of a state need, with or without pods.
func RunningImages(v *state.Snapshot) []object.ImageRecordSpec { return imports.Running(v) }

// WriteImage reads an image from the nodes, and writes it as an OCI archive. It returns CodeNotFound if they cannot deliver it.
func (s *Server) WriteImage(ctx context.Context, image object.ImageRecordSpec, w io.Writer) error {
	return s.imports("images").Export(ctx, image, w)
}

// restoreImages restores lost images from backups until ctx ends.
func (s *Server) restoreImages(ctx context.Context) {
	stores, ok := s.Backups.(ImageBackups)
	if !ok {
		return
	}
	s.imports("images").Restore(ctx, func(ctx context.Context, from *object.Backup, image object.ImageRecordSpec, w io.Writer) error {
		store, err := StoreOf(s.Cluster.Snapshot(), s.Keys, from)
		if err != nil {
			return err
		}
		return stores.ReadImage(ctx, store, image, w)
	})
}
