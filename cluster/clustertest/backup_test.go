package clustertest

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// heldStores are stores whose steps end when the test says so. Each has the same copies.
type heldStores struct {
	steps  chan heldStep
	copies []object.BackupCopy
}

type heldStep struct {
	api.BackupStore
	cancelled <-chan struct{}
	result    chan error
}

func (s *heldStores) Step(ctx context.Context, store api.BackupStore, _ api.BackupSource) (object.BackupCopy, error) {
	step := heldStep{store, ctx.Done(), make(chan error, 1)}
	s.steps <- step
	select {
	case err := <-step.result:
		return object.BackupCopy{}, err
	case <-ctx.Done():
		return object.BackupCopy{}, ctx.Err()
	}
}

func (s *heldStores) Copies(_ context.Context, store api.BackupStore, withState bool) (out []object.BackupCopy, _ error) {
	for _, c := range s.copies {
		if c.Store = store.Backup.Spec.Store(); withState || !c.Volume.IsZero() {
			out = append(out, c)
		}
	}
	return out, nil
}

func (s *heldStores) NodeAccess(store api.BackupStore) (object.BackupAccess, error) {
	return object.BackupAccess{Repository: store.Backup.Spec.Store(), Password: "for nodes"}, nil
}

// backupCluster is a cluster with heldStores, and its administrator's client.
type backupCluster struct {
	*Cluster
	*heldStores
	t     *testing.T
	ctx   context.Context
	admin *client.Client
}

func startWithStores(t *testing.T, o Options) *backupCluster {
	stores := &heldStores{steps: make(chan heldStep, 100)}
	o.Backups = stores
	c := Start(t, o)
	return &backupCluster{c, stores, t, testContext(t), c.Client()}
}

func (c *backupCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *backupCluster) create(objects ...object.Object) {
	c.t.Helper()
	for _, o := range objects {
		_, err := c.admin.Create(c.ctx, o)
		c.must(err)
	}
}

// createBackup creates a backup and its secret.
func (c *backupCluster) createBackup(by *client.Client, b *object.Backup) {
	c.t.Helper()
	s := &object.Secret{Meta: object.Meta{Kind: object.KindSecret, Namespace: b.Namespace, Name: b.Spec.Secret}}
	object.SetDefaults(&s.Spec)
	s.Spec.Data = map[string]object.Sensitive{}
	for _, key := range b.Spec.SecretKeys() {
		sealed, err := c.keys.Seal(s.Ref(), key, key+" of "+b.Name)
		c.must(err)
		s.Spec.Data[key] = sealed
	}
	_, err := c.Propose(c.ctx, create(s))
	c.must(err)
	_, err = by.Create(c.ctx, b)
	c.must(err)
}

// backupOf returns a backup whose bucket and secret have its name. heldStores never connects to the endpoint.
func backupOf(namespace, name string, cluster bool, volumes ...string) *object.Backup {
	b := &object.Backup{Meta: object.Meta{Kind: object.KindBackup, Namespace: namespace, Name: name}}
	object.SetDefaults(&b.Spec)
	b.Spec.Cluster, b.Spec.Volumes, b.Spec.Secret, b.Spec.S3 = cluster, volumes, name, &object.BackupS3{Endpoint: "https://s3.example", Bucket: name}
	return b
}

func (c *backupCluster) startRun(name string) object.Ref {
	c.t.Helper()
	b := backupOf("default", name, true)
	c.createBackup(c.admin, b)
	_, err := c.admin.RunBackup(c.ctx, b.Ref(), object.BackupRequest{ID: "first"})
	c.must(err)
	return b.Ref()
}

// await returns the next step of a kind that a leader begins in a bucket. Earlier steps of the run succeed.
func (c *backupCluster) await(bucket string, want object.BackupStep) heldStep {
	c.t.Helper()
	for {
		select {
		case step := <-c.steps:
			if step.Backup.Spec.S3.Bucket != bucket {
				continue
			}
			if step.Backup.Status.Run.Step == want {
				return step
			}
			step.result <- nil
		case <-c.ctx.Done():
			c.t.Fatalf("no leader began the step %s in %s", want, bucket)
		}
	}
}

// end lets all steps in a backup's bucket return a result until its run has ended.
func (c *backupCluster) end(ref object.Ref, result error) object.BackupStatus {
	c.t.Helper()
	var b *object.Backup
	c.Eventually("the run has ended", func() bool {
		b, _ = state.Find[*object.Backup](c.Snapshot(), ref)
		select {
		case step := <-c.steps:
			if step.Backup.Spec.Store() == b.Spec.Store() {
				step.result <- result
			}
		default:
		}
		return b.Status.Run != nil && !b.Status.Run.Active()
	})
	return b.Status
}

func (c *backupCluster) wantCancelled(step heldStep) {
	c.t.Helper()
	select {
	case <-step.cancelled:
	case <-c.ctx.Done():
		c.t.Fatal("the step was not cancelled")
	}
}

func TestBackupStepMovesToTheNextLeader(t *testing.T) {
	t.Parallel()
	c := startWithStores(t, Options{})
	ref := c.startRun("nightly")
	step := c.await("nightly", object.BackupOpen)
	if got := step.Secret[object.BackupPassphrase]; got != "passphrase of nightly" {
		t.Errorf("the step got the passphrase %q", got)
	}

	// A leader that is cut off leaves the store to the next one.
	first := c.Leader()
	c.Partition([]string{first}, slices.DeleteFunc(c.Masters(), func(name string) bool { return name == first }))
	c.wantCancelled(step)
	step = c.await("nightly", object.BackupFinish)

	// The next one dies during the last step.
	c.Kill(c.Leader())
	c.Heal()
	c.wantCancelled(step)
	if status := c.end(ref, nil); status.Run.ID != "first" || status.Failure != "" || !status.Good.Equal(status.Run.Began) {
		t.Errorf("after two changes of the leader: %+v, %+v", status, status.Run)
	}
}

func TestHangingStoreHoldsOnlyItsOwnBackup(t *testing.T) {
	t.Parallel()
	c := startWithStores(t, Options{Masters: 1})
	hanging := c.startRun("hanging")
	step := c.await("hanging", object.BackupOpen)
	failure := &object.Error{Code: object.CodeTooLarge, Message: "the store is full", Hint: "Give it more space."}
	if status := c.end(c.startRun("other"), failure); status.Failure != "the store is full. Give it more space." || !status.Good.IsZero() {
		t.Errorf("the other backup: %+v", status)
	}

	// Correcting the location ends the work on the wrong one.
	_, err := client.Update(c.ctx, c.admin, hanging, func(b *object.Backup) error {
		b.Spec.S3 = &object.BackupS3{Endpoint: b.Spec.S3.Endpoint, Bucket: "corrected"}
		return nil
	})
	c.must(err)
	c.wantCancelled(step)
	step = c.await("corrected", object.BackupFinish)

	// So does a deletion, and a new backup with the name does not inherit the run.
	_, err = c.admin.Delete(c.ctx, hanging, 0)
	c.must(err)
	c.wantCancelled(step)
	c.create(backupOf("default", "hanging", true))
	if b, _ := state.Find[*object.Backup](c.Snapshot(), hanging); b.Status.Run != nil {
		t.Errorf("the new backup has the run %+v", b.Status.Run)
	}
}

func TestRightsOfBackups(t *testing.T) {
	t.Parallel()
	c := startWithStores(t, Options{Masters: 1, Nodes: 2})
	volume := func(namespace string) object.Ref {
		return object.Ref{Kind: object.KindVolume, Namespace: namespace, Name: "db"}
	}
	ofState := object.BackupCopy{ID: strings.Repeat("a", 64)}
	ofShop, ofBank := object.BackupCopy{ID: strings.Repeat("b", 64), Volume: volume("shop")}, object.BackupCopy{ID: strings.Repeat("c", 64), Volume: volume("bank")}
	c.copies = []object.BackupCopy{ofState, ofShop, ofBank}
	// The administrator's backup is in the team's namespace, which is the hardest case.
	all, own, foreign := backupOf("shop", "all", true, "*/*"), backupOf("shop", "own", false, "*"), backupOf("bank", "foreign", false, "*")
	for _, name := range []string{"shop", "bank"} {
		c.create(&object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: name}})
		_, err := c.Propose(c.ctx, create(&object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: name, Name: "db"}, Spec: object.PersistentVolumeSpec{Size: 1 << 20, Node: "n1"}}))
		c.must(err)
	}
	grant := func(to, may string) *object.Grant {
		return &object.Grant{Meta: object.Meta{Kind: object.KindGrant, Name: to}, Spec: object.GrantSpec{To: []string{to}, May: may, Namespaces: []string{"shop"}}}
	}
	c.create(grant("team", object.MayWrite), grant("reader", object.MayRead))
	c.createBackup(c.admin, all)
	c.createBackup(c.admin, foreign)
	as := func(name string, role object.Role) *client.Client { return c.ClientOf(c.Identity(name, role)) }
	team, reader := as("team", object.RoleUser), as("reader", object.RoleUser)
	refused := func(what string, err error, because string) {
		t.Helper()
		if !object.IsCode(err, object.CodeForbidden) || !strings.Contains(err.Error(), because) {
			t.Errorf("%s: got %v, want a refusal with %q", what, err, because)
		}
	}

	c.createBackup(team, own)
	borrower, pod := backupOf("shop", "borrower", false, "*"), deployment("web", "app:1", 0)
	borrower.Spec.Secret, pod.Namespace, pod.Spec.Pod.Containers[0].EnvFrom = "all", "shop", []object.EnvFrom{{Secret: "all"}}
	elsewhere := backupOf("shop", "elsewhere", false, "*")
	elsewhere.Spec.S3.Endpoint = "https://inside.example"
	for o, because := range map[object.Object]string{
		backupOf("shop", "state", true): "more than", backupOf("shop", "wide", false, "bank/db"): "more than", backupOf("shop", "pattern", false, "sh*/db"): "more than",
		borrower: "passphrase", pod: "passphrase", elsewhere: "s3.endpoint",
	} {
		if b, ok := o.(*object.Backup); ok && b != borrower {
			b.Spec.Secret = own.Spec.Secret
		}
		_, err := team.Create(c.ctx, o)
		refused("creating "+o.Ref().String(), err, because)
		_, err = Apply(c.ctx, team, "shop", o)
		refused("applying "+o.Ref().String(), err, because)
	}
	_, err := client.Update(c.ctx, team, all.SecretRef(), func(s *object.Secret) error { s.Spec.Data = nil; return nil })
	refused("replacing the passphrase", err, "passphrase")
	_, err = client.Update(c.ctx, team, all.Ref(), func(b *object.Backup) error { b.Spec = backupOf("shop", "taken", false, "*").Spec; return nil })
	refused("taking over the backup", err, "more than")
	_, err = team.Delete(c.ctx, all.Ref(), 0)
	refused("deleting the backup", err, "more than")

	for _, verify := range []bool{false, true} {
		request := object.BackupRequest{ID: "now", Verify: verify}
		_, err = team.RunBackup(c.ctx, all.Ref(), request)
		refused("running the administrator's backup", err, "only administrators")
		_, err = team.RunBackup(c.ctx, foreign.Ref(), request)
		refused("running another team's backup", err, "bank")
		_, err = reader.RunBackup(c.ctx, own.Ref(), request)
		refused("running as a reader", err, "shop")
	}
	_, err = team.RunBackup(c.ctx, own.Ref(), object.BackupRequest{ID: "now", Verify: true})
	c.must(err)
	c.end(own.Ref(), nil)

	wantCopies := func(got []object.BackupCopy, err error, want ...object.BackupCopy) {
		t.Helper()
		if c.must(err); !slices.EqualFunc(got, want, func(a, b object.BackupCopy) bool { return a.ID == b.ID }) {
			t.Errorf("listed %+v, want %+v", got, want)
		}
	}
	copies, err := c.admin.BackupCopies(c.ctx, all.Ref())
	wantCopies(copies, err, ofState, ofShop, ofBank)
	copies, err = team.BackupCopies(c.ctx, all.Ref())
	wantCopies(copies, err, ofShop)
	copies, err = reader.VolumeCopies(c.ctx, volume("shop"))
	wantCopies(copies, err, ofShop, ofShop) // in two stores
	_, err = team.BackupCopies(c.ctx, foreign.Ref())
	refused("listing another team's store", err, "bank")
	_, err = team.VolumeCopies(c.ctx, volume("bank"))
	refused("listing another team's volume", err, "bank")

	// The node is stopped, so that the task of a restore stays unfinished.
	c.Eventually("the volume has a location", func() bool {
		x, _ := state.Find[*object.PersistentVolume](c.Snapshot(), volume("shop"))
		return x.Spec.Source.ID != ""
	})
	c.Node("n1").Stop()
	n1 := as("n1", object.RoleNode)
	fetch := func(saved object.BackupCopy, from *object.Backup) object.VolumeTask {
		saved.Store = from.Spec.Store()
		return object.VolumeTask{ID: "chosen", Do: object.VolumeFetch, Snapshot: "restored", Backup: &object.VolumeBackup{Backup: from.Ref(), Copy: saved}}
	}
	_, err = team.StartVolumeTask(c.ctx, volume("shop"), fetch(ofBank, all))
	refused("restoring another team's data", err, "bank")
	_, err = team.StartVolumeTask(c.ctx, volume("bank"), fetch(ofShop, all))
	refused("restoring into another team's volume", err, "bank")
	for what, task := range map[string]object.VolumeTask{"the cluster's state": fetch(ofState, all), "from another team's store": fetch(ofShop, foreign)} {
		if _, err = team.StartVolumeTask(c.ctx, volume("shop"), task); !object.IsCode(err, object.CodeInvalid) {
			t.Errorf("restoring %s: %v", what, err)
		}
	}
	x, err := client.Get[*object.PersistentVolume](c.ctx, team, volume("shop"))
	c.must(err)
	for because, task := range map[string]object.VolumeTask{"bank": fetch(ofBank, all), "cluster's state": fetch(ofState, all)} {
		x.Spec.Task = &task
		_, err = Apply(c.ctx, team, "shop", x)
		refused("a plan with a task", err, because)
	}
	_, err = n1.VolumeStore(c.ctx, volume("shop"))
	refused("the store without a task", err, "no task")

	id, err := team.StartVolumeTask(c.ctx, volume("shop"), fetch(ofShop, all))
	c.must(err)
	if access, err := n1.VolumeStore(c.ctx, volume("shop")); err != nil || access.Repository != all.Spec.Store() {
		t.Errorf("the volume's node got %+v, %v", access, err)
	}
	for name, other := range map[string]*client.Client{"another node": as("n2", object.RoleNode), "the team": team, "a user with the node's name": as("n1", object.RoleUser)} {
		_, err = other.VolumeStore(c.ctx, volume("shop"))
		refused("the store for "+name, err, "")
	}
	c.Node("n1").Start()
	_, err = team.AwaitVolumeTask(c.ctx, volume("shop"), id, func(string) {})
	c.must(err)
	_, err = n1.VolumeStore(c.ctx, volume("shop"))
	refused("the store after the task", err, "no task")
}
