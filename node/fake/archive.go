package fake

import (
	"archive/tar"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/tarfile"
)

// readArchive responds with the archive of a file that is as large as a snapshot, and has only zeros.
func (n *Node) readArchive(w http.ResponseWriter, r *http.Request) {
	n.mu.Lock()
	size := object.Bytes(-1)
	if x := n.volumeAt(r); x != nil {
		for _, s := range x.Data.Snapshots {
			if s.Name == r.PathValue("snapshot") {
				size = s.Size
			}
		}
	}
	n.mu.Unlock()
	if size < 0 {
		http.Error(w, `{"error":{"code":"not_found","message":"there is no such snapshot"}}`, http.StatusNotFound)
		return
	}
	archive := tarfile.NewWriter(w)
	if archive.AddFile(&tar.Header{Name: "data", Mode: 0o644, Size: int64(size)}, strings.NewReader(""), nil) == nil {
		_ = archive.Close() // fails if the client has disconnected
	}
}

// writeArchive creates a snapshot with the size of the files in an archive.
func (n *Node) writeArchive(w http.ResponseWriter, r *http.Request) {
	var size int64
	for archive := tarfile.NewReader(r.Body); ; {
		h, err := archive.Next()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			http.Error(w, `{"error":{"code":"invalid","message":"the archive is incomplete or damaged"}}`, http.StatusBadRequest)
			return
		}
		size += h.Size
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	x := n.volumeAt(r)
	if x == nil {
		http.Error(w, `{"error":{"code":"not_found","message":"there is no such volume"}}`, http.StatusNotFound)
		return
	}
	x.Data.Snapshots = append(slices.Clone(x.Data.Snapshots), object.SnapshotOfData{Name: r.PathValue("snapshot"), Size: object.Bytes(size), Time: now()})
	n.data.dirty[x.Ref] = true
	n.kick()
	_, _ = io.WriteString(w, "{}\n")
}

// volumeAt returns the volume of a request, or nil; Node.mu is held.
func (n *Node) volumeAt(r *http.Request) *object.VolumeReport {
	s, err := object.ParseVolumeSource(r.URL.Query().Get("source"))
	if err != nil {
		return nil
	}
	for _, x := range n.data.all {
		if x.ID == s.ID {
			return x
		}
	}
	return nil
}
