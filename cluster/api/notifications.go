package api

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Notifier sends the messages of notifications.
type Notifier interface {
	// Run reports the problems of the cluster until ctx ends, which it does when this master no longer leads.
	Run(ctx context.Context, cluster NotifierSource)
	// Test sends a test message, and a heartbeat if the notification has one.
	Test(ctx context.Context, cluster NotifierSource, n *object.Notification) error
}

// NotifierSource is the cluster as a Notifier uses it.
type NotifierSource interface {
	Snapshot() *state.Snapshot
	Barrier(ctx context.Context) error
	Propose(ctx context.Context, c object.Changeset) (uint64, error)
	// Status returns the masters and the expiry of the CA.
	Status() object.ClusterStatus
	// Usage asks the nodes for their usage.
	Usage(ctx context.Context) []object.NodeUsage
	// Reveal decrypts a key of a secret.
	Reveal(secret *object.Secret, key string) (string, error)
}

// Monitor records which ingresses answer with errors, and runs the Notifier. The leader runs it until ctx ends.
func (s *Server) Monitor(ctx context.Context) {
	var notifier sync.WaitGroup
	defer notifier.Wait()
	if s.Notifier != nil {
		notifier.Go(func() { s.Notifier.Run(ctx, notifierSource{s.Cluster, s}) })
	}
	leading := s.Now()
	every(ctx, statisticsPeriod, func() {
		c := s.statistics.Reconcile(s.Cluster.Snapshot(), leading, s.Now().UTC())
		if c.Empty() {
			return
		}
		if _, err := s.Cluster.Propose(ctx, c); err != nil {
			s.Log.Debug("cannot record the errors of ingresses", "error", err)
		}
	})
}

type notifierSource struct {
	Cluster
	s *Server
}

func (n notifierSource) Status() object.ClusterStatus {
	status := n.s.mastersStatus()
	status.ExpiringTokens = expiringTokens(n.Snapshot(), n.s.Now(), func(object.Object) bool { return true })
	return status
}

func (n notifierSource) Usage(ctx context.Context) (all []object.NodeUsage) {
	v := n.Snapshot()
	for node := range v.List(object.KindNode) {
		all = append(all, object.NodeUsage{Node: node.Head().Name})
	}
	var requests errgroup.Group
	requests.SetLimit(usageAsks)
	for i := range all {
		requests.Go(func() error {
			n.s.queryUsage(ctx, v, &all[i])
			return nil
		})
	}
	_ = requests.Wait() // the errors are in the list
	return all
}

func (n notifierSource) Reveal(secret *object.Secret, key string) (string, error) {
	return n.s.Keys.Reveal(secret.Ref(), key, secret.Spec.Data[key])
}

const notificationTestPath = "/v1/namespaces/{namespace}/notifications/{name}/test"

type notificationInput struct {
	Namespace string `path:"namespace"`
	Name      string `path:"name"`
}

type notificationTested struct {
	Sent time.Time `json:"sent"`
}

func (s *Server) postNotificationTest(ctx context.Context, in *notificationInput) (*answer[notificationTested], error) {
	r, ref := s.reader(ctx), object.Ref{Kind: object.KindNotification, Namespace: in.Namespace, Name: in.Name}
	if err := r.MayWrite(ref); err != nil {
		return nil, err
	}
	n, ok := state.Find[*object.Notification](r.State, ref)
	switch {
	case !ok:
		return nil, r.NotFound(ref)
	case !r.May.All():
		return nil, object.Errorf(object.CodeForbidden, ref, "makes the masters connect to a URL, so only administrators can test it")
	case s.Notifier == nil:
		return nil, object.Errorf(object.CodeInvalid, ref, "cannot be tested, because this master sends no notifications")
	}
	err := s.Notifier.Test(ctx, notifierSource{s.Cluster, s}, n)
	return &answer[notificationTested]{Body: notificationTested{Sent: s.Now().UTC()}}, err
}
