package agent

import (
	"context"
	"io"
	"iter"
	"net/netip"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/runtime/container"
)

// Runtime runs containers; package runtime implements it with containerd. All methods can be called
// concurrently, honour their context and are idempotent: starting a running container, stopping a
// stopped one and removing a missing one succeed. Containers keep running when the process ends.
type Runtime interface {
	// PullImage makes sure that an image is on the node. For a reference with a digest it is
	// exactly that content, which may be there under another name already. Failures are
	// *container.ImageError.
	PullImage(ctx context.Context, ref string, auth *container.Auth, policy string) (container.Image, error)
	// ImportImage reads an OCI or docker archive and returns the names in it.
	ImportImage(ctx context.Context, archive io.Reader) ([]string, error)
	ListImages(ctx context.Context) ([]container.Image, error)
	// StartContainer creates and starts one attempt of a container.
	StartContainer(ctx context.Context, s container.Spec) (container.Started, error)
	// Stop sends the signal, kills the container after the grace period, and returns when it has
	// ended.
	Stop(ctx context.Context, id, signal string, grace time.Duration) error
	// Signal sends a signal to the first process of a running container. A process without a
	// handler for it keeps running. For a container that has ended it does nothing.
	Signal(ctx context.Context, id, signal string) error
	// Remove deletes an ended container; its log is kept until RemovePod.
	Remove(ctx context.Context, id string) error
	// RemovePod kills and deletes the pod's containers and deletes their logs.
	RemovePod(ctx context.Context, p container.Pod) error
	Exec(ctx context.Context, id string, argv []string, timeout time.Duration) (container.ExecResult, error)
	// Stats returns the resource counters of a running container, or a *container.NotFoundError.
	Stats(ctx context.Context, id string) (container.Stats, error)
	// Run runs an interactive command and returns its exit code. It kills the command when ctx
	// ends.
	Run(ctx context.Context, id string, c container.Command) (int, error)
	// ReadFiles writes the files at a path of a running container into a tar archive, WriteFiles
	// extracts one to a path. Neither follows links out of the container. left lists the files that
	// were skipped, with the reasons.
	ReadFiles(ctx context.Context, id, path string, archive io.Writer) (left []string, err error)
	WriteFiles(ctx context.Context, id, path string, archive io.Reader) (left []string, err error)
	// List returns all containers, running or ended.
	List(ctx context.Context) ([]container.Status, error)
	Logs(ctx context.Context, q container.LogQuery) iter.Seq2[container.LogLine, error]
	// Events delivers the exit of each container once; the agent is the only reader.
	Events() <-chan container.Event
	// Health returns an error if containers cannot be started.
	Health() error
}

// Sandboxes manages the namespaces that the containers of a pod share. Methods can be called
// concurrently for different pods.
type Sandboxes interface {
	// Create creates and pins the namespaces and sets the host name; existing ones are kept. If the
	// pod has a single container that shares nothing (shares is false), it may create only the
	// network namespace and leave the others to the container.
	Create(pod, hostname string, shares bool) (container.Namespaces, error)
	// Remove unpins the namespaces; the kernel deletes them with their last process.
	Remove(pod string) error
	// Alive reports whether the pod's namespaces exist. They do not survive a reboot.
	Alive(pod string) bool
	// Pods lists the pods that have namespaces or files left of them.
	Pods() ([]string, error)
}

// Network assigns addresses to pods. Methods can be called concurrently.
type Network interface {
	// Attach connects the network namespace at a path and returns its address; a pod that is
	// attached already keeps its address.
	Attach(pod, namespace string) (netip.Addr, error)
	// Address returns the address that Attach assigned, also after a restart of the process.
	Address(pod string) (netip.Addr, bool)
	// Detach frees the address; the interfaces are deleted with the namespace.
	Detach(pod string) error
	// Retain detaches all pods that are not listed.
	Retain(pods []string) error
	// Purge removes everything that the network has created on this machine.
	Purge() error
}

// Volumes creates the directories that containers mount. Methods can be called concurrently for
// different pods.
type Volumes interface {
	// Prepare creates the volumes and returns the path of each; files are the contents of config
	// map and secret volumes by volume name. CodeInvalid means that a retry cannot succeed.
	Prepare(pod string, volumes []object.Volume, files map[string]map[string]string) (map[string]string, error)
	// Replace updates the files in the config map and secret volumes of a running pod. fixed has,
	// by volume, the paths that are mounted by themselves or are mount points. These are never
	// removed, and files among them are written in place, since a mount keeps the original file.
	Replace(pod string, volumes []object.Volume, files map[string]map[string]string, fixed map[string][]string) error
	// Paths returns what Prepare returned; false if a volume no longer exists.
	Paths(pod string, volumes []object.Volume) (map[string]string, bool)
	// Written returns about how much a pod has written to its empty directories on disk.
	Written(pod string, volumes []object.Volume) object.Bytes
	Remove(pod string) error
	// Pods lists the pods that have volumes.
	Pods() ([]string, error)
	Purge() error
}

// Identities issues the files with which pods authenticate to the masters. Methods can be called
// concurrently.
type Identities interface {
	// Issue returns the files of a pod with a new certificate, and how long it is valid. have are
	// the pod's current files; nil if it has none.
	Issue(ctx context.Context, pod object.Ref, created uint64, have map[string]string) (files map[string]string, lasts time.Duration, err error)
	// Locate returns the files with other addresses of the masters.
	Locate(files map[string]string, masters []string) (map[string]string, error)
}

// Prober repeats a probe until ctx ends. It calls verdict, from one goroutine, whenever enough
// successive results have changed the outcome. The probe's ports are numbers. exec runs a command
// in the container.
type Prober interface {
	Watch(ctx context.Context, key, address string, p object.Probe,
		exec func(ctx context.Context, command []string) error, verdict func(good bool, why string))
}

// HostPorts forwards ports of the node to pods. Methods can be called concurrently and repeated.
// Forwarding goes on after the process ends.
type HostPorts interface {
	// Forward makes exactly those host ports in ports lead to the pod.
	Forward(pod string, address netip.Addr, ports []object.ContainerPort) error
	// Release stops forwarding to the pod.
	Release(pod string) error
	// Retain stops forwarding to pods that are not listed.
	Retain(pods []string) error
	// Ensure restores missing rules; it is called periodically.
	Ensure() error
	// Purge removes all rules of host ports on this machine.
	Purge() error
}

// Guard enforces network policies for pods. Methods can be called concurrently and repeated. Rules
// stay in place after the process ends.
type Guard interface {
	// Guard returns when only allowed traffic passes to and from the pod. It is called before the
	// pod's first process starts. For a pod that was started by an earlier process (running is
	// true) it is called before the first view is applied.
	Guard(id string, pod *object.Pod, address netip.Addr, running bool) error
	// Release removes the pod's rules; its address may be given to another pod afterwards.
	Release(id string) error
	// Retain removes the rules of pods that are not listed.
	Retain(ids []string) error
}

// Firewall manages the machine's packet rules that pods need.
type Firewall interface {
	// Ensure restores missing rules; it is called periodically.
	Ensure() error
	// Purge removes only what Ensure created.
	Purge() error
}

// NetworkTool applies a part of the cluster's network on this node: routes to other nodes, rules
// for services and policies, DNS names or the ingress.
type NetworkTool interface {
	// Apply applies a view and returns when it is effective: endpoints that are not in it get
	// nothing new from then on. It is called from one goroutine with successively newer, complete
	// views; some are skipped. Unchanged objects keep their pointers, so that they can be skipped
	// cheaply. The applied state stays effective while the process is down; the first call after a
	// restart corrects it without interrupting connections.
	Apply(ctx context.Context, v *object.NetworkView) error
	// Ensure restores parts of the applied view that are missing on the machine and describes what
	// it repaired, for an event. It is called every few seconds, never concurrently with Apply.
	Ensure(ctx context.Context) (mended []string, err error)
	// Purge removes only what the tool created on this machine.
	Purge() error
}

// Drainer is a NetworkTool that sends requests itself.
type Drainer interface {
	// Drain waits until no request is in progress to an endpoint that was not ready in the view
	// applied before the call, or until ctx ends.
	Drain(ctx context.Context) error
}
