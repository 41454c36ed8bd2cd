package operator

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
)

// Instance is an instance of a resource type, as it is now. T is a struct with the variables that
// the controller uses: the field LastBackup is the variable last_backup, and `json:"name"` gives a
// field another one. Variables without a value leave the zero value.
type Instance[T any] struct {
	object.Ref // such as resource.postgres/shop/db

	// Vars are its variables. Those that reconcile has changed are written when it returns, also
	// with an error. They must be among the controls of the type. Sensitive variables can be
	// written, not read.
	Vars T
	// Pods are all pods that run for it, ordered by name.
	Pods []*object.Pod
	// History changes when the cluster's state is restored or recovered, and when a volume of the
	// instance gets other data. Vars may then no longer describe the data. Keep it in a variable, and
	// examine the data when the two differ. It is opaque, and empty if nothing has been restored.
	History string
	// Deleting is set when it is being deleted, which waits until reconcile has returned nil, for
	// ten minutes at most. Its pods still run.
	Deleting bool
	// RequeueAfter is when to call reconcile again even if nothing has changed, at the earliest after
	// a second; 0: not at all.
	RequeueAfter time.Duration

	// Exec runs a program in the first container of a pod and returns what it has written to its
	// standard output, without newlines at the end. An exit code that is not 0 is an error.
	Exec func(ctx context.Context, pod *object.Pod, command ...string) (string, error)
	// Stop stops a pod, with its grace period. Its workload starts another one.
	Stop func(ctx context.Context, pod *object.Pod) error
}

// Member returns a pod of a stateful_set by its index; nil if there is none at the moment. set is the
// label of the stateful_set in the module, or its name.
func (i *Instance[T]) Member(set string, index int) *object.Pod {
	for _, p := range i.Pods {
		if p.Owner.Kind == object.KindStatefulSet && p.Spec.Ordinal == index && (p.Owner.Name == i.Name+"-"+set || p.Owner.Name == set) {
			return p
		}
	}
	return nil
}

// missingPod returns the error for a pod that Member has not found.
func missingPod() error {
	return &object.Error{Code: object.CodeNotFound, Message: "there is no such pod at the moment"}
}

// execIn returns Instance.Exec for a client.
func execIn(c *client.Client) func(context.Context, *object.Pod, ...string) (string, error) {
	return func(ctx context.Context, pod *object.Pod, command ...string) (string, error) {
		if pod == nil {
			return "", missingPod()
		}
		return c.Output(ctx, pod.Ref(), command...)
	}
}

// stopBy returns Instance.Stop for a client.
func stopBy(c *client.Client, why string) func(context.Context, *object.Pod) error {
	return func(ctx context.Context, pod *object.Pod) error {
		if pod == nil {
			return missingPod()
		}
		_, err := client.Update(ctx, c, pod.Ref(), func(p *object.Pod) error {
			if p.Created != pod.Created {
				return object.Errorf(object.CodeNotFound, pod.Ref(), "has been replaced in the meantime")
			}
			if !p.Spec.Stop {
				p.Spec.Stop, p.Spec.StopWhy = true, why
			}
			return nil
		})
		if object.IsCode(err, object.CodeNotFound) {
			return nil // it has ended
		}
		return err
	}
}
