package monitoring

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
)

const day = 24 * time.Hour

// world is a healthy cluster with one object of each kind that alerts are about.
type world struct {
	now      time.Time
	status   object.ClusterStatus
	silent   bool             // no master answers
	disk     object.DiskUsage // of the node
	node     *object.Node
	web      *object.Deployment
	set      *object.ReplicaSet
	pods     []*object.Pod
	revision *object.Revision
	job      *object.Job
	volume   *object.PersistentVolume
	backup   *object.Backup
	cert     *object.Certificate // of the node
	ingress  *object.Ingress
	more     []object.Object
}

func newWorld(now time.Time) *world {
	w := &world{now: now, disk: object.DiskUsage{Capacity: 100, Free: 50}}
	meta := func(kind object.Kind, name string) object.Meta {
		return object.Meta{Kind: kind, Namespace: "shop", Name: name, Stack: "shop", CreatedAt: w.ago(30 * day)}
	}
	w.status = object.ClusterStatus{Self: "m1", Leader: "m1", CAExpires: now.Add(3650 * day)}
	for _, name := range []string{"m1", "m2", "m3"} {
		w.status.Masters = append(w.status.Masters, object.Master{Name: name, Alive: true, Voter: true,
			Storage: object.MasterStorage{Disk: w.disk, Snapshot: w.ago(time.Hour), Snapshots: 1, Interval: object.Duration(12 * time.Hour)}})
	}
	w.node = &object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{Condition: object.NodeReady}}
	w.cert = &object.Certificate{Meta: object.Meta{Kind: object.KindCertificate, Name: "a1"}, Spec: object.CertificateSpec{Holder: "n1", Role: object.RoleNode, Expires: now.Add(20 * day)}}
	w.web = &object.Deployment{Meta: meta(object.KindDeployment, "web"), Spec: object.DeploymentSpec{Replicas: 2}, Status: object.DeploymentStatus{Phase: object.RolloutStable, Set: "web-1", Proven: "web-1", Ready: 2}}
	w.set = &object.ReplicaSet{Meta: meta(object.KindReplicaSet, "web-1"), Spec: object.ReplicaSetSpec{Replicas: 2}}
	w.set.Owner = w.web.Ref()
	for _, name := range []string{"web-1-0", "web-1-1"} {
		p := &object.Pod{Meta: meta(object.KindPod, name), Spec: object.PodSpec{Node: "n1"}, Status: object.PodStatus{Phase: object.PodRunning, Ready: true}}
		p.Owner = w.set.Ref()
		w.pods = append(w.pods, p)
	}
	w.ingress = &object.Ingress{Meta: meta(object.KindIngress, "site"), Spec: object.IngressSpec{Host: "shop.example", TLS: &object.IngressTLS{ACME: &object.ACME{}}},
		Status: object.IngressStatus{Certificate: object.IngressCertificate{Serial: "1f", Expires: now.Add(20 * day)}}}
	w.revision = w.revise(1, object.RevisionHealthy)

	// Both schedules are daily, and were last due two hours ago.
	last := w.ago(2 * time.Hour).Truncate(time.Minute)
	schedule := last.Format("15:04")
	w.job = &object.Job{Meta: meta(object.KindJob, "report"), Spec: object.JobSpec{Schedule: schedule, Replicas: 1},
		Status: object.JobStatus{Number: 1, Phase: object.JobSucceeded, Since: last, Ended: last.Add(time.Minute), Clock: object.JobClock{Seen: last}}}
	w.job.Status.Note(0)
	w.backup = &object.Backup{Meta: meta(object.KindBackup, "nightly"), Spec: object.BackupSpec{Schedule: schedule, Volumes: []string{"*"}}, Status: object.BackupStatus{Good: last}}
	w.volume = &object.PersistentVolume{Meta: meta(object.KindVolume, "data"), Spec: object.PersistentVolumeSpec{Size: 100},
		Status: object.PersistentVolumeStatus{InUse: w.ago(30 * day), Data: object.VolumeData{Used: 50}, Backup: &object.BackupCopy{ID: "b1", Time: last}}}
	return w
}

func (w *world) ago(d time.Duration) time.Time { return w.now.Add(-d) }

// revise returns a revision of the deployment that ended an hour ago.
func (w *world) revise(number int, phase object.RevisionPhase) *object.Revision {
	return &object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: object.RevisionName("shop", number)},
		Spec:   object.RevisionSpec{Stack: "shop", Number: number, Cause: "apply", Waves: 1, Changes: []object.RevisionChange{{Op: object.OpUpdate, Ref: w.web.Ref(), Wave: 1}}},
		Status: object.RevisionStatus{Phase: phase, Ended: w.ago(time.Hour)}}
}

// revert lets the revision fail, and adds the revision that has reverted it.
func (w *world) revert(ago time.Duration) {
	w.revision.Status = object.RevisionStatus{Phase: object.RevisionReverted, RevertedBy: 2, Object: w.web.Ref(), Ended: w.ago(ago)}
	revert := w.revise(2, object.RevisionHealthy)
	revert.Spec.Cause = "revert"
	w.more = append(w.more, revert)
}

// failMove gives the volume a move that has failed.
func (w *world) failMove(ago time.Duration) {
	w.volume.Spec.Move = &object.VolumeMove{ID: "v1", From: object.VolumeLocation{Node: "n1"}, To: object.VolumeLocation{Node: "n2"}, With: []string{w.volume.Name},
		Phase: object.MoveFailed, Since: w.ago(ago), Message: "node n2 does not answer"}
}

// autoscale gives the deployment a disruption budget, and lets autoscaling have chosen its two pods.
func (w *world) autoscale(problem string) {
	var one object.Amount
	if err := one.UnmarshalText([]byte("1")); err != nil {
		panic(err)
	}
	w.web.Spec.Replicas, w.web.Spec.Autoscale, w.web.Spec.Budget = 5, &object.Autoscale{Min: 1, Max: 5, CPU: 70}, &object.DisruptionBudget{MinAvailable: &one}
	w.web.Status.Scale = &object.ScaleStatus{Replicas: 2, From: 5, At: w.ago(time.Hour), Problem: problem,
		Readings: []object.ScaleReading{{Target: "cpu", Value: 25, Goal: 70, Replicas: 2}, {Target: "schedule.day", Replicas: 1}}}
}

func (w *world) killProcess(ago time.Duration) {
	w.pods[0].Status.Containers = []object.ContainerStatus{{Name: "web", State: "running", OOMKills: 1, LastOOMKill: w.ago(ago)}}
}

func (w *world) failNotification() {
	w.more = append(w.more, &object.Notification{Meta: object.Meta{Kind: object.KindNotification, Namespace: "shop", Name: "chat"},
		Status: object.NotificationStatus{Failure: "the receiver answered 404 Not Found"}})
}

// breakPods makes n pods of the deployment fail.
func (w *world) breakPods(n int) {
	for _, p := range w.pods[:n] {
		p.Status = object.PodStatus{Phase: object.PodPending, Reason: object.ReasonImageNotFound, Since: w.ago(time.Hour)}
	}
	w.web.Status.Ready -= n
}

// run gives the job a new run that has a phase.
func (w *world) run(phase object.JobPhase, since time.Time) {
	st := &w.job.Status
	st.Number, st.Phase, st.Since = st.Number+1, phase, since
	if phase != object.JobRunning {
		st.Note(0)
	}
}

func (w *world) objects() []object.Object {
	all := append([]object.Object{w.node, w.cert, w.web, w.set, w.revision, w.job, w.volume, w.backup, w.ingress}, w.more...)
	for _, p := range w.pods {
		all = append(all, p)
	}
	return all
}
