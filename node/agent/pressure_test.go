package agent_test

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/agent"
	"github.com/berthdev/berth/node/fake"
	"github.com/berthdev/berth/node/runtime/container"
)

// loaded is a runtime whose containers use what a test says, by the names of their pods.
type loaded struct {
	agent.Runtime
	mu      sync.Mutex
	stats   map[string]container.Stats
	written map[string]int64
}

func (l *loaded) use(pod string, s container.Stats, written int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stats[pod], l.written[pod] = s, written
}

// sum returns what a running container uses, or all of them if id is empty.
func (l *loaded) sum(id string) (sum container.Stats, written int64) {
	list, _ := l.List(context.Background()) // the fake does not fail
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, c := range list {
		if s := l.stats[c.Pod.Name]; c.State == container.Running && (id == "" || id == c.ID) {
			sum.Resident, sum.PIDs, written = sum.Resident+s.Resident, sum.PIDs+s.PIDs, written+l.written[c.Pod.Name]
		}
	}
	return sum, written
}

func (l *loaded) Stats(_ context.Context, id string) (container.Stats, error) {
	s, _ := l.sum(id)
	return s, nil
}

func (l *loaded) Written(_ context.Context, id string) (int64, error) {
	_, n := l.sum(id)
	return n, nil
}

func (l *loaded) Limit(memory int64) (container.Load, error) {
	s, _ := l.sum("")
	return container.Load{Memory: s.Resident, MemoryLimit: memory, PIDs: s.PIDs, PIDsLimit: 1000}, nil
}

// withLoad starts the agent again, with a runtime whose use the test sets.
func (w *world) withLoad() *loaded {
	w.stop()
	l := &loaded{Runtime: w.r, stats: map[string]container.Stats{}, written: map[string]int64{}}
	w.runtime, w.limiter = l, l
	w.start()
	return l
}

func (w *world) startPod(name string, t object.PodTemplate) object.Ref {
	ref := w.m.create(name, t, func(p *object.Pod) { p.Spec.Memory = t.Containers[0].Resources.Memory })
	w.m.wait(w.t, ref, time.Minute, "ready", ready)
	return ref
}

// expectEviction waits until a pod has failed for a cause, and checks that the others still run.
func (w *world) expectEviction(ref object.Ref, cause string, others ...object.Ref) {
	w.t.Helper()
	if s := w.m.wait(w.t, ref, time.Minute, "failed", phase(object.PodFailed)); s.Reason != object.ReasonEvicted || !strings.Contains(s.Message, cause) {
		w.t.Errorf("%s: %s", s.Reason, s.Message)
	}
	w.m.mu.Lock()
	named := slices.ContainsFunc(w.m.events, func(e object.NodeEvent) bool {
		return strings.Contains(e.Message, ref.Name) && strings.Contains(e.Message, cause)
	})
	w.m.mu.Unlock()
	if !named {
		w.t.Errorf("no event names %s and %q", ref.Name, cause)
	}
	w.expectRunning(others...)
}

// expectRunning lets a virtual minute pass, after which exactly these pods have to run.
func (w *world) expectRunning(refs ...object.Ref) {
	w.t.Helper()
	<-time.After(time.Minute)
	if len(w.running()) != len(refs) || w.net.count() != len(refs) || slices.ContainsFunc(refs, func(r object.Ref) bool { return !w.m.status(r).Ready }) {
		w.t.Errorf("%v should run: %+v, %d addresses", refs, w.running(), w.net.count())
	}
}

func (w *world) condition() object.NodeCondition {
	w.m.mu.Lock()
	defer w.m.mu.Unlock()
	return w.m.node.Condition
}

func TestMemoryPressureEvictsByOveruseAndPriority(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		l, important, large := w.withLoad(), one("web"), one("web")
		important.Priority, large.Containers[0].Resources.Memory = 10, 600<<20
		within, high, low := w.startPod("within", large), w.startPod("high", important), w.startPod("low", one("web"))
		l.use("within", container.Stats{Resident: 590 << 20}, 0)
		l.use("high", container.Stats{Resident: 300 << 20}, 0)
		w.expectRunning(within, high, low)
		l.use("low", container.Stats{Resident: 100 << 20}, 0)
		w.m.wait(t, low, time.Minute, "failed", phase(object.PodFailed))
		if c := w.condition(); c != object.NodeNotReady {
			t.Errorf("the node is %s right after an eviction", c)
		}
		w.expectEviction(low, "short of memory, and the pod uses 100Mi", within, high)
		if c := w.condition(); c != object.NodeReady {
			t.Errorf("the node is %s after it has recovered", c)
		}
	})
}

func TestAPodWithTooManyProcessesIsEvicted(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		l := w.withLoad()
		calm, forks := w.startPod("calm", one("web")), w.startPod("forks", one("web"))
		l.use("calm", container.Stats{PIDs: 5}, 0)
		l.use("forks", container.Stats{PIDs: 1500}, 0)
		w.expectEviction(forks, "1500 processes", calm)
	})
}

func TestAFullDiskEvictsOnlyPodsThatGoOnWriting(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		l := w.withLoad()
		old, busy := w.startPod("old", one("web")), w.startPod("busy", one("web"))
		l.use("old", container.Stats{}, 900<<20)
		w.stop()
		w.minDisk = 1 << 60
		w.start()
		w.expectRunning(old, busy)
		l.use("busy", container.Stats{}, 200<<20)
		w.expectEviction(busy, "short of disk space, and the pod has written 200Mi", old)
	})
}

func TestAnEmptyDirectoryAboveItsSize(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		p := one("web")
		p.Volumes = []object.Volume{{Name: "tmp", EmptyDir: &object.EmptyDir{Size: 1 << 20}}}
		write := func(pod, file string) {
			ids, _ := w.vol.Pods()
			dirs, _ := w.vol.Paths(ids[slices.IndexFunc(ids, func(id string) bool { return strings.Contains(id, pod) })], p.Volumes)
			if err := os.WriteFile(filepath.Join(dirs["tmp"], file), make([]byte, 2<<20), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		old := w.startPod("old", p)
		w.stop() // like an older release, which lets it write
		write("old", "a")
		w.start()
		w.expectRunning(old)
		write("old", "b")
		fresh := w.startPod("fresh", p)
		write("fresh", "a")
		w.expectEviction(fresh, "2Mi to the empty_dir tmp, whose size is 1Mi", old)
		if ids, err := w.vol.Pods(); err != nil || len(ids) != 1 {
			t.Errorf("the files of the evicted pod are still there: %v, %v", ids, err)
		}
	})
}

func TestAFinishedPodKeepsOnlyItsStatusAndLogs(t *testing.T) {
	inBubble(t, fake.Script{"job": {Crash: time.Second, ExitCode: 3, Log: []string{"result"}}}, func(w *world) {
		p := withRestart("job", "never")
		p.Volumes = []object.Volume{{Name: "tmp", EmptyDir: &object.EmptyDir{}}}
		ref := w.m.create("a", p)
		before := w.m.wait(t, ref, time.Minute, "failed", phase(object.PodFailed))
		for range 2 {
			w.expectRunning()
			containers, _ := w.r.List(t.Context())
			if files, _ := w.vol.Pods(); len(containers)+len(files) > 0 {
				t.Errorf("left: %v, %v", containers, files)
			}
			if s := w.m.status(ref); object.Digest(s) != object.Digest(before) {
				t.Errorf("before %+v\nafter %+v", before, s)
			}
			var log []string
			for line, err := range w.r.Logs(t.Context(), container.LogQuery{Pod: w.agent.Pods()[0], Container: "web"}) {
				if err != nil {
					t.Fatal(err)
				}
				log = append(log, line.Text)
			}
			if !slices.Equal(log, []string{"result"}) {
				t.Errorf("its log is %q", log)
			}
			w.stop()
			w.start()
		}
	})
}
