package client

import (
	"context"
	"errors"
	"strings"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// ErrTaskEnded is the error of CancelVolumeTask for a task that has already ended.
var ErrTaskEnded = errors.New("the task has ended")

// StartVolumeTask asks the node of a volume to snapshot or restore its data, or to delete a snapshot.
// It returns the ID of the task.
func (c *Client) StartVolumeTask(ctx context.Context, volume object.Ref, task object.VolumeTask) (id string, err error) {
	x, err := Update(ctx, c, volume, func(x *object.PersistentVolume) error {
		task.Asked = time.Now()
		x.Spec.Task = &task
		return nil
	})
	if err != nil {
		return "", err
	}
	return x.Spec.Task.ID, nil
}

// AwaitVolumeTask waits until a task is done, and returns the volume. If pods have to stop for the task,
// it calls stopped with the name of the volume's node when they have. A caller that stops waiting should
// cancel the task, so that no pod stays stopped.
func (c *Client) AwaitVolumeTask(ctx context.Context, volume object.Ref, id string, stopped func(node string)) (*object.PersistentVolume, error) {
	granted := false
	o, err := c.WaitFor(ctx, volume, func(o object.Object) (bool, error) {
		x, ok := o.(*object.PersistentVolume)
		switch {
		case !ok:
			return false, object.Errorf(object.CodeNotFound, volume, "is gone")
		case x.Status.Data.Done == id && strings.Contains(x.Status.Data.Trouble, object.RestoreUnfinished):
			return false, &object.Error{Code: object.CodeUnavailable, Ref: volume, Message: x.Status.Data.Trouble, Hint: "No pod starts on incomplete data. Remove the cause, and restore the volume again."}
		case x.Status.Data.Done == id && x.Status.Data.Trouble != "":
			return false, &object.Error{Code: object.CodeUnavailable, Ref: volume, Message: x.Status.Data.Trouble, Hint: "The data is unchanged, and the task no longer keeps any pod stopped."}
		case x.Status.Data.Done == id:
			return true, nil
		case x.Spec.Task == nil || x.Spec.Task.ID != id:
			return false, object.Errorf(object.CodeConflict, volume, "got another task in the meantime")
		case x.Spec.Task.Granted && !granted && x.Spec.Task.NeedsRest():
			granted = true
			stopped(x.Spec.Node)
		}
		return false, nil
	})
	if err != nil {
		return nil, err
	}
	return o.(*object.PersistentVolume), nil
}

// CancelVolumeTask cancels an unfinished task. A restore that has started cannot be cancelled.
func (c *Client) CancelVolumeTask(ctx context.Context, volume object.Ref, id string) error {
	_, err := Update(ctx, c, volume, func(x *object.PersistentVolume) error {
		switch task := x.Spec.Task; {
		case task == nil || task.ID != id || x.Status.Data.Done == id:
			return ErrTaskEnded
		case !task.Granted, task.Do == object.VolumeFetch:
			x.Spec.Task = nil
		case task.Do == object.VolumeSnapshot: // an incomplete copy is useless
			x.Spec.Task = &object.VolumeTask{Do: object.VolumeForget, Snapshot: task.Snapshot, Asked: time.Now()}
		default:
			return object.Errorf(object.CodeInvalid, volume, "%s has started", task.Do)
		}
		return nil
	})
	return err
}
