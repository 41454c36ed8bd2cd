package agent

import (
	"context"
	"io"

	"github.com/berthdev/berth/cluster/object"
)

// Backups moves data between volumes and the stores of backups.
type Backups interface {
	// Do carries out a task that has a Backup, and returns the backup that it has made, if any. It can be
	// repeated, and ends soon after ctx.
	Do(ctx context.Context, x *object.PersistentVolume, t *object.VolumeTask, progress func(object.Transfer)) (*object.BackupCopy, error)
}

// Moves transfers the data of volumes between nodes.
type Moves interface {
	// Send answers one connection of the target of a volume's move, and closes it.
	Send(ctx context.Context, x *object.PersistentVolume, conn io.ReadWriteCloser) error
	// Receive brings the copy of a moving volume up to date, through connections that lead to Send on the source.
	// In the phase object.MoveFinishing it also verifies the copy and releases it for pods. It can be repeated. An
	// error with object.CodeInvalid means that another attempt would not help.
	Receive(ctx context.Context, x *object.PersistentVolume, connect func(context.Context) (io.ReadWriteCloser, error), progress func(object.Transfer)) error
}

// Storage manages the data of persistent volumes, on this machine's disk or on network storage.
// Methods can be called concurrently and repeated. Only the task "purge" deletes data. Storage that
// does not answer causes an error after a timeout.
type Storage interface {
	// Attach makes the data of a volume available to a pod, mounting it if necessary, and returns
	// its directory. The directory of a new volume is empty.
	Attach(ctx context.Context, pod string, v *object.PodVolume) (dir string, err error)
	// Attached returns the directory that Attach returned, also after a restart of the process;
	// false if Attach has to be called again. It does not wait for the storage.
	Attached(pod string, v *object.PodVolume) (dir string, ok bool)
	// Release unmounts the volumes of a pod unless others use them; all containers of the pod have
	// ended. It does not wait for the storage.
	Release(pod string) error
	// Retain releases the volumes of all pods that are not listed, and unmounts unused volumes.
	// Those in volumes (by ID) stay mounted: a pod may be about to use them.
	Retain(pods, volumes []string) error
	// Grow extends a volume whose size is enforced, also while it is being written to.
	Grow(ctx context.Context, s *object.VolumeSource, size object.Bytes) error
	// Measure returns the size of a volume's data, when it was last written to, and its snapshots.
	Measure(ctx context.Context, s *object.VolumeSource) (object.VolumeData, error)
	// Do carries out a task. The volume is not written to meanwhile.
	Do(ctx context.Context, s *object.VolumeSource, t *object.VolumeTask) error
	// ReadArchive writes a snapshot to a tar archive; WriteArchive creates a snapshot from one.
	ReadArchive(ctx context.Context, s *object.VolumeSource, snapshot string, archive io.Writer) error
	WriteArchive(ctx context.Context, s *object.VolumeSource, snapshot string, archive io.Reader) error
	// Room returns how much data the volumes of each class may have on this machine altogether, and
	// for the other classes why they cannot be used here. For a class on network storage it is only
	// the free space: the masters add the size of its volumes.
	Room(classes []*object.VolumeClass) (room map[string]object.Bytes, trouble map[string]string)
}
