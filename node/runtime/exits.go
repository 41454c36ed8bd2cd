package runtime

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	taskapi "github.com/containerd/containerd/api/runtime/task/v3"
	"github.com/containerd/containerd/api/types/task"
	"github.com/containerd/ttrpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Since 1.7, containerd deletes all tasks at its start whose process has ended meanwhile, and their
// exit codes are lost. A job that finished while containerd was being restarted would then count as
// failed. The shims keep the code until containerd deletes the task. So this code asks the shims
// before containerd starts, waits for exits at the shims until containerd answers again, and stores
// them in the records.

const (
	shimAnswer = 2 * time.Second  // timeout for the state of a container
	shimListen = 30 * time.Second // containerd is back by then, or listenAll is called again
	shimBundle = "io.containerd.runtime.v2.task"
)

// exitListener tracks which shims are being asked. The zero value asks none.
type exitListener struct {
	mu      sync.Mutex
	bundles string          // directory of our containers' bundles; empty if not known yet
	busy    map[string]bool // containers whose shim is being asked
}

// directory returns the directory of our containers' bundles, or "" if it is not known yet.
func (l *exitListener) directory() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bundles
}

// reserve returns the bundle of a container unless its shim is being asked already; end must be
// called afterwards.
func (l *exitListener) reserve(id string) (bundle string, end func(), ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bundles == "" || l.busy[id] {
		return "", nil, false
	}
	if l.busy == nil {
		l.busy = map[string]bool{}
	}
	l.busy[id] = true
	return filepath.Join(l.bundles, id), func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		delete(l.busy, id)
	}, true
}

// findBundles finds the directory where containerd keeps bundles. For a foreign containerd it is
// derived from a running container: its parent process, the shim, has its bundle as working
// directory.
func (r *Runtime) findBundles(pid int) {
	l := &r.words
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bundles != "" {
		return
	}
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return
	}
	_, rest, _ := strings.Cut(string(b), ") ")
	if f := strings.Fields(rest); len(f) > 1 {
		dir, err := os.Readlink(filepath.Join("/proc", f[1], "cwd"))
		if parent := filepath.Dir(dir); err == nil && parent != dir && filepath.Base(parent) == r.cfg.Namespace &&
			filepath.Base(filepath.Dir(parent)) == shimBundle {
			l.bundles = parent
		}
	}
}

// listenAll asks the shims of all containers that may be running, and returns when each has
// answered. In the background it goes on waiting for their exits.
func (r *Runtime) listenAll() {
	entries, err := os.ReadDir(r.words.directory())
	if err != nil {
		return // no container is running
	}
	var asked sync.WaitGroup
	for _, e := range entries {
		asked.Go(func() { r.listen(e.Name()) })
	}
	asked.Wait()
}

// listen asks the shim of one container for its state, and waits for its exit if it is running.
func (r *Runtime) listen(id string) {
	if rec, ok := r.records.load(id); !ok || rec.Exited {
		return
	}
	bundle, end, ok := r.words.reserve(id)
	if !ok {
		return
	}
	shim, err := dialShim(bundle)
	if err != nil {
		end()
		return // the shim has gone, with the exit code
	}
	ctx, cancel := context.WithTimeout(r.ns(r.ctx), shimListen)
	done := func() { cancel(); shim.Close(); end() }
	ask, stop := context.WithTimeout(ctx, shimAnswer)
	defer stop()
	var state taskapi.StateResponse
	if err := shim.call(ask, "State", &taskapi.StateRequest{ID: id}, &state); err != nil || state.Status == task.Status_STOPPED {
		if err == nil {
			r.recordExit(id, int(state.ExitStatus), state.ExitedAt.AsTime())
		}
		done()
		return
	}
	r.work.Go(func() {
		defer done()
		var end taskapi.WaitResponse
		if err := shim.call(ctx, "Wait", &taskapi.WaitRequest{ID: id}, &end); err == nil {
			r.recordExit(id, int(end.ExitStatus), end.ExitedAt.AsTime())
		}
	})
}

// recordExit records an exit.
func (r *Runtime) recordExit(id string, code int, at time.Time) {
	rec, ok := r.records.load(id)
	if !ok || rec.Exited {
		return
	}
	rec.Exited, rec.ExitCode, rec.Finished = true, code, at
	rec.OOM = code != 0 && r.cgroups.oomKills(id) > 0
	rec.NodeOOM = rec.OOM && !r.cgroups.reachedOwnLimit(id)
	if err := r.records.save(id, rec); err != nil {
		r.log.Error("cannot record the exit of a container", "container", id, "error", err)
	}
}

// recordLostExit records the exit of a container whose task is gone, with the exit code from its
// shim or as unknown.
func (r *Runtime) recordLostExit(m *monitor, announce bool) {
	if rec, ok := r.records.load(m.id); ok && rec.Exited {
		r.end(m, rec.ExitCode, rec.Finished, announce)
		return
	}
	r.end(m, -1, time.Now(), announce)
}

// shim is a connection to a shim.
type shim struct {
	*ttrpc.Client
	service string
}

// call falls back to the older protocol. If a container restarts after an upgrade to containerd 2, its bundle names the new
// version, but it joins the pod's old shim.
func (s *shim) call(ctx context.Context, method string, ask, answer any) error {
	err := s.Call(ctx, s.service, method, ask, answer)
	if status.Code(err) == codes.Unimplemented {
		return s.Call(ctx, "containerd.task.v2.Task", method, ask, answer)
	}
	return err
}

// dialShim connects to the shim of a bundle. The two versions of its protocol differ only in the
// service's name for the calls used here.
func dialShim(bundle string) (*shim, error) {
	said := shimAddress(bundle)
	path, ok := strings.CutPrefix(said.Address, "unix://")
	if !ok || said.Protocol != "ttrpc" {
		return nil, fmt.Errorf("%s has no address of a shim", bundle)
	}
	conn, err := net.DialTimeout("unix", path, shimAnswer)
	if err != nil {
		return nil, err
	}
	return &shim{Client: ttrpc.NewClient(conn), service: fmt.Sprintf("containerd.task.v%d.Task", said.Version)}, nil
}

// shimEndpoint is the address and protocol version that a shim printed at its start.
type shimEndpoint struct {
	Version  int    `json:"version"`
	Address  string `json:"address"`
	Protocol string `json:"protocol"`
}

// shimAddress reads the shim's address from a bundle. Before containerd 2.0 the address was in a
// separate file.
func shimAddress(bundle string) (s shimEndpoint) {
	if b, err := os.ReadFile(filepath.Join(bundle, "bootstrap.json")); err == nil && json.Unmarshal(b, &s) == nil {
		return s
	}
	b, _ := os.ReadFile(filepath.Join(bundle, "address"))
	return shimEndpoint{Version: 2, Address: strings.TrimSpace(string(b)), Protocol: "ttrpc"}
}
