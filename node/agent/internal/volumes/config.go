// Package volumes does a node's work on the persistent volumes that the masters have assigned to it. It measures and
// extends them, carries out their tasks and moves, and reports data that the masters do not know.
package volumes

import (
	"context"
	"crypto/tls"
	"io"
	"log/slog"
	"net"

	"github.com/berthdev/berth/cluster/object"
)

// Config connects a Manager to the rest of its node.
type Config struct {
	Node string
	Log  *slog.Logger

	Storage  Storage // without it, Manager.Watch and Manager.Run must not be called
	Pods     Pods
	Reporter Reporter
	// Watch follows the volumes and classes of a node from an index.
	Watch func(ctx context.Context, node string, since uint64, each func(object.WatchEvent) error) error
	// RoomChanged is called when Manager.Room or Manager.SnapshotClasses has a new result.
	RoomChanged func()
	// Backups returns what carries out the task of a volume, as soon as that may begin. It is optional.
	Backups func(context.Context, *object.PersistentVolume) (Backups, error)

	// Moves is optional, and needs the fields after it.
	Moves     Moves
	NodeTLS   func(node string) *tls.Config
	DialNode  func(ctx context.Context, node, address string) (net.Conn, error)
	PullImage func(ctx context.Context, image string) error
}

// Pods are the pods of the node.
type Pods interface {
	// Disturb reports whether a pod has to end before the task of a volume can begin.
	Disturb(x *object.PersistentVolume) bool
	// Pause returns when no container writes a volume any more. The containers start again when resume is first called.
	Pause(ctx context.Context, x *object.PersistentVolume) (resume func(), err error)
}

// Reporter queues reports for the masters, and knows their last answer. Its methods do not block.
type Reporter interface {
	// MastersKnow reports whether the masters have reached a format.
	MastersKnow(format int) bool
	// HasStorage reports whether the masters have, or had, volumes or volume classes for this node.
	HasStorage() bool
	// AskedScan returns the history for which the masters want a list of all data, or "".
	AskedScan() object.History
	// PutFound queues data for which the node knows no volume.
	PutFound(found []object.FoundVolume, scanned object.History)
	// PutVolume queues the status of a volume, and PendingVolume reports whether one is queued or being sent.
	PutVolume(object.VolumeReport)
	PendingVolume(object.Ref) bool
}

// Storage is the part of agent.Storage that does not concern pods.
type Storage interface {
	Grow(ctx context.Context, s *object.VolumeSource, size object.Bytes) error
	Measure(ctx context.Context, s *object.VolumeSource) (object.VolumeData, error)
	Do(ctx context.Context, s *object.VolumeSource, t *object.VolumeTask) error
	ReadArchive(ctx context.Context, s *object.VolumeSource, snapshot string, archive io.Writer) error
	WriteArchive(ctx context.Context, s *object.VolumeSource, snapshot string, archive io.Reader) error
	Room(classes []*object.VolumeClass) (room map[string]object.Bytes, trouble map[string]string)
}

// Backups has the contract of agent.Backups.
type Backups interface {
	Do(ctx context.Context, x *object.PersistentVolume, t *object.VolumeTask, progress func(object.Transfer)) (*object.BackupCopy, error)
}

// Moves has the contract of agent.Moves.
type Moves interface {
	Send(ctx context.Context, x *object.PersistentVolume, conn io.ReadWriteCloser) error
	Receive(ctx context.Context, x *object.PersistentVolume, connect func(context.Context) (io.ReadWriteCloser, error), progress func(object.Transfer)) error
}
