package volumes

import (
	"net/http"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent/internal/respond"
)

// Register adds the routes for snapshots and moves. allowed limits a handler to masters and administrators.
func (k *Manager) Register(mux *http.ServeMux, allowed func(http.HandlerFunc) http.HandlerFunc) {
	mux.HandleFunc("GET /v1/volumes/{snapshot}", allowed(k.readSnapshot))
	mux.HandleFunc("PUT /v1/volumes/{snapshot}", allowed(k.writeSnapshot))
	mux.HandleFunc("GET /v1/moves/{namespace}/{name}", k.moves.serve)
}

// snapshotOf returns the location of the volume and the name of the snapshot in a request.
func (k *Manager) snapshotOf(r *http.Request) (*object.VolumeSource, string, error) {
	name := r.PathValue("snapshot")
	switch {
	case k.cfg.Storage == nil:
		return nil, "", object.Errorf(object.CodeInvalid, object.Ref{Kind: object.KindNode, Name: k.cfg.Node}, "does not support persistent volumes")
	case !object.IsSnapshotName(name):
		return nil, "", object.Errorf(object.CodeInvalid, object.Ref{}, "%q cannot be the name of a snapshot", name)
	}
	s, err := object.ParseVolumeSource(r.URL.Query().Get("source"))
	return s, name, err
}

func (k *Manager) readSnapshot(w http.ResponseWriter, r *http.Request) {
	s, name, err := k.snapshotOf(r)
	if err != nil {
		respond.Error(w, err)
		return
	}
	out := &respond.Stream{To: w}
	err = k.cfg.Storage.ReadArchive(r.Context(), s, name, out)
	switch {
	case err == nil || r.Context().Err() != nil:
	case !out.Begun:
		respond.Error(w, err)
	default:
		k.cfg.Log.Warn("cannot send the rest of a volume's archive", "volume", s.ID, "snapshot", name, "error", err)
		panic(http.ErrAbortHandler) // aborts the connection, so that the client does not take this for the end of the archive
	}
}

func (k *Manager) writeSnapshot(w http.ResponseWriter, r *http.Request) {
	s, name, err := k.snapshotOf(r)
	if err == nil {
		err = k.cfg.Storage.WriteArchive(r.Context(), s, name, r.Body)
	}
	if err != nil {
		respond.Error(w, err)
		return
	}
	respond.JSON(w, http.StatusOK, struct{}{})
}
