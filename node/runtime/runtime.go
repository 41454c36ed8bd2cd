package runtime

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	goruntime "runtime"
	"sync"
	"sync/atomic"
	"time"

	containerd "github.com/containerd/containerd/v2/client"
	"github.com/containerd/containerd/v2/pkg/namespaces"
	containerdlog "github.com/containerd/log"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"github.com/berthdev/berth/cluster/timing"
	"github.com/berthdev/berth/node/runtime/container"
)

// containerd's client logs to standard error; what matters is in the errors that it returns.
func init() { _ = containerdlog.SetLevel("fatal") }

// Config configures a Runtime. Only Root and State are required.
type Config struct {
	// Root is the directory for what must survive a reboot: images, snapshots, logs, records. Only
	// one Runtime can use it at a time, always with the same State.
	Root string
	// State is the directory for sockets and mounts. Its path must be shorter than 64 bytes,
	// because of the unix sockets below it. With a private containerd it is in memory: if it is on
	// a disk, a tmpfs is mounted on it.
	State string
	// Socket is the address of a containerd to use. If empty, a private one is started as a child,
	// in the network and mount namespace of this process, and restarted when it ends.
	Socket        string
	Namespace     string   // of containerd; default "berth"
	Snapshotter   string   // default overlayfs if the kernel, or the given containerd, supports it, else native
	RuntimeBinary string   // an OCI runtime; default "runc"
	Containerd    string   // the daemon's binary; default "containerd" from PATH
	Insecure      []string // registries (host:port) to use over plain HTTP; those on loopback always are
	// Registries is a directory with containerd's hosts.toml files, which name mirrors and CAs. Optional.
	Registries string
	// Login returns the node's own login for a repository such as registry.example/shop/web, or empty strings. It is used
	// for every namespace that has no login for that host. Optional.
	Login func(ctx context.Context, repository string) (username, password string, err error)
	// CDIDirs are the directories with specifications of the Container Device Interface; default /etc/cdi and /var/run/cdi.
	CDIDirs []string

	LogSize  int64 // bytes of one log file; default 10 MiB
	LogFiles int   // log files for each attempt of a container; default 3

	stallAfter  time.Duration     // for tests; see registry_transport.go
	rescueEvery time.Duration     // for tests; see logrescue.go
	checkEvery  time.Duration     // for tests; see watchdog.go
	dial        []grpc.DialOption // options for the connection to containerd; for tests

	Logger *slog.Logger // default: discard
}

// Runtime runs containers on this machine. Its methods can be called concurrently.
type Runtime struct {
	cfg         Config
	log         *slog.Logger
	lock        *os.File
	daemon      *daemon // nil if containerd is not ours
	client      *containerd.Client
	snapshotter string
	imageDisk   string                     // a directory on the file system with the images
	oci         atomic.Pointer[ociRuntime] // see findRuntime
	linking     sync.Mutex                 // see linkMovedPrograms
	profile     sync.Mutex                 // see withAppArmor
	cgroups     cgroups
	limits      limits
	records     records
	logs        *logStore
	events      *eventQueue
	words       exitListener
	rateLimits  rateLimits
	restricting sync.Mutex // see markPrivate

	diskWrite  atomic.Pointer[time.Time] // when the unfinished write of watchDisk began
	unanswered chan struct{}             // wakes watchDaemon

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	work   sync.WaitGroup

	mu       sync.Mutex
	monitors map[string]*monitor
	pods     map[container.Pod]*podLock
	configs  map[string]imageConfig // by manifest digest
	used     map[string]imageUse    // by image name
}

var _ container.Runtime = (*Runtime)(nil)

// Open starts containerd or connects to it, and takes over all existing containers: it watches
// them, collects their logs, and records those that have ended meanwhile. It returns an
// *container.UnavailableError if containerd is missing or does not answer.
func Open(ctx context.Context, cfg Config) (*Runtime, error) {
	cfg, err := cfg.withDefaults()
	if err != nil {
		return nil, err
	}
	if err := checkKernel(); err != nil {
		return nil, err
	}
	for _, d := range []string{cfg.Root, cfg.State} {
		if err := os.MkdirAll(d, 0o711); err != nil {
			return nil, fmt.Errorf("runtime directory: %w", err)
		}
	}
	lock, err := lockRoot(cfg.Root)
	if err != nil {
		return nil, err
	}
	r := &Runtime{
		cfg: cfg, log: cfg.Logger, lock: lock,
		cgroups:  detectCgroups(cfg.cgroupParent()),
		limits:   detectLimits(),
		records:  records{dir: filepath.Join(cfg.Root, "containers")},
		events:   newEventQueue(),
		monitors: map[string]*monitor{},
		pods:     map[container.Pod]*podLock{},
		configs:  map[string]imageConfig{},
		used:     map[string]imageUse{},

		unanswered: make(chan struct{}),
	}
	if err := r.cgroups.weigh(goruntime.NumCPU()); err != nil {
		r.log.Debug("cannot set the CPU weight of the containers; all together get as much as one process", "error", err)
	}
	r.ctx, r.cancel = context.WithCancel(context.Background())
	if err := r.open(ctx); err != nil {
		_ = r.Close()
		return nil, err
	}
	return r, nil
}

func (r *Runtime) open(ctx context.Context) (err error) {
	if r.logs, err = openLogStore(r.cfg.Root, r.cfg.LogSize, r.cfg.LogFiles, r.log); err != nil {
		return err
	}
	r.snapshotter, r.imageDisk = r.cfg.Snapshotter, r.cfg.Root
	if r.snapshotter == "" && r.cfg.Socket == "" {
		r.snapshotter = chooseSnapshotter(r.cfg.Root, r.log)
	}
	if r.cfg.Socket == "" {
		if err := stateInMemory(r.cfg.State); err != nil {
			r.log.Warn("cannot keep containerd's state in memory; containers start more slowly", "error", err)
		}
		r.words.bundles = filepath.Join(r.cfg.daemonState(), shimBundle, r.cfg.Namespace)
		if r.daemon, err = startDaemon(ctx, r.cfg, r.beforeDaemon); err != nil {
			return err
		}
	}
	r.client, err = containerd.New(r.cfg.address(),
		containerd.WithDefaultNamespace(r.cfg.Namespace), containerd.WithTimeout(10*time.Second), containerd.WithExtraDialOpts(r.cfg.dial))
	if err != nil {
		return &container.UnavailableError{
			Message: "containerd does not answer at " + r.cfg.address(), Err: err,
			Hint: "start it, or install it with: apt-get install containerd runc",
		}
	}
	if err := r.findRuntime(); err != nil {
		return err
	}
	if err := r.checkVersion(ctx); err != nil {
		return err
	}
	if err := r.foreignSnapshots(ctx); err != nil {
		return err
	}
	if err := r.adopt(ctx); err != nil {
		return err
	}
	r.work.Go(func() { r.checkPipes(cmp.Or(r.cfg.rescueEvery, rescueEvery)) })
	r.work.Go(r.watchDisk)
	if r.daemon != nil {
		r.work.Go(r.watchDaemon)
	}
	return nil
}

// beforeDaemon keeps a starting containerd from losing containers or their exit codes.
func (r *Runtime) beforeDaemon() {
	r.linkMovedPrograms()
	r.listenAll()
}

// Close stops watching the containers and stops a private containerd. Containers keep running and
// logging; the next Open takes them over. Further calls do nothing.
func (r *Runtime) Close() error {
	if r.ctx.Err() != nil {
		return nil
	}
	r.cancel()
	if r.daemon != nil {
		r.daemon.stop()
	}
	var err error
	if r.client != nil {
		err = r.client.Close()
	}
	if r.logs != nil {
		err = errors.Join(err, r.logs.close())
	}
	r.work.Wait()
	r.events.close()
	return errors.Join(err, unlockRoot(r.lock))
}

// Health returns nil if the disk and containerd respond, else an *container.UnavailableError.
func (r *Runtime) Health() error {
	if err := r.diskHealth(); err != nil {
		return err
	}
	return r.containerdHealth()
}

// containerdHealth returns an *container.UnavailableError unless containerd responds.
func (r *Runtime) containerdHealth() error {
	if r.daemon != nil {
		if err := r.daemon.health(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(r.ctx, 2*time.Second)
	defer cancel()
	if _, err := r.client.Version(ctx); err != nil {
		wake(r.unanswered)
		return r.unavailable(err)
	}
	return nil
}

// Events returns the channel with the exits of containers, in the order in which they were
// observed. Close closes it. All callers share one channel.
func (r *Runtime) Events() <-chan container.Event { return r.events.out }

// ns returns a context for our containerd namespace.
func (r *Runtime) ns(ctx context.Context) context.Context {
	return namespaces.WithNamespace(ctx, r.cfg.Namespace)
}

func (c Config) withDefaults() (Config, error) {
	if c.Root == "" || c.State == "" {
		return c, errors.New("runtime: Root and State must be set")
	}
	if os.Geteuid() != 0 {
		return c, &container.UnavailableError{Message: "running containers needs root", Hint: "run the node as root"}
	}
	var err error
	if c.Root, err = filepath.Abs(c.Root); err != nil {
		return c, err
	}
	if c.State, err = filepath.Abs(c.State); err != nil {
		return c, err
	}
	if len(c.State) > 64 {
		return c, fmt.Errorf("the state directory %s is too long for unix sockets: %d bytes, at most 64; choose one below /run", c.State, len(c.State))
	}
	def := func(s *string, v string) {
		if *s == "" {
			*s = v
		}
	}
	def(&c.Namespace, "berth")
	def(&c.RuntimeBinary, "runc")
	def(&c.Containerd, "containerd")
	c.checkEvery = cmp.Or(c.checkEvery, timing.Heartbeat)
	if c.LogSize <= 0 {
		c.LogSize = 10 << 20
	}
	if c.LogFiles <= 0 {
		c.LogFiles = 3
	}
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	return c, nil
}

// address returns the path of containerd's socket.
func (c Config) address() string {
	if c.Socket != "" {
		return c.Socket
	}
	return filepath.Join(c.State, "containerd.sock")
}

// lockRoot makes sure that only one agent uses a directory.
func lockRoot(root string) (*os.File, error) {
	f, err := os.OpenFile(filepath.Join(root, "lock"), os.O_CREATE|os.O_RDWR|unix.O_CLOEXEC, 0o600)
	if err != nil {
		return nil, fmt.Errorf("runtime directory: %w", err)
	}
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		f.Close()
		return nil, fmt.Errorf("%s is in use by another node agent; stop it, or choose another data directory", root)
	}
	return f, nil
}

// unlockRoot releases the lock at once. Closing alone does not while a child process that is just starting has a copy
// of the descriptor.
func unlockRoot(f *os.File) error {
	return errors.Join(unix.Flock(int(f.Fd()), unix.LOCK_UN), f.Close())
}

// runcRoot returns the directory with the OCI runtime's state.
func (c Config) runcRoot() string { return filepath.Join(c.State, "runc") }
