package evaluator

import (
	"encoding/json"
	"errors"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
	"github.com/berthdev/berth/hcl/policy"
)

// watchPeriod is how often a child compares its use with the limits of a call.
const watchPeriod = 10 * time.Millisecond

// Serve answers calls until its input ends. It exits the process when a call reaches a limit.
func Serve(in io.Reader, out io.Writer) error {
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(400)
	// The kernel kills the master last, and this process inherits that. Other systems have no such file.
	_ = os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0)
	s := server{kept: map[int]*object.ResourceType{}}
	calls, replies := json.NewDecoder(in), json.NewEncoder(out)
	for {
		var c call
		if err := calls.Decode(&c); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		began := processorTime()
		stop := watch(began+c.Time, c.Memory)
		r := s.answer(&c)
		r.Took, r.Memory = processorTime()-began, memoryInUse()
		err := replies.Encode(r)
		stop()
		if err != nil {
			return err
		}
	}
}

type server struct {
	types    hcl.Types
	policies policy.Engine
	kept     map[int]*object.ResourceType
}

func (s *server) answer(c *call) (r reply) {
	if c.Type != nil {
		s.kept[c.TypeSlot] = c.Type
	}
	t := s.kept[c.TypeSlot]
	s.types.MostObjects = c.Objects
	switch c.Do {
	case checkType:
		r.Diagnostics = s.types.Check(t)
	case expand, preview:
		evaluate := s.types.Expand
		if c.Do == preview {
			evaluate = s.types.Preview
		}
		x, found := evaluate(t, c.Instance.unpacked().(*object.Instance))
		r.Diagnostics = found
		r.setExpansion(x)
	case checkPolicy:
		r.Diagnostics = s.policies.Check(c.Policies[0])
	case judge:
		r.Verdicts = s.policies.Judge(c.Policies, c.Plan, c.Author)
	}
	return r
}

// watch exits the process when it has used too much processor time or memory, until stop is called.
func watch(until time.Duration, memory object.Bytes) (stop func()) {
	debug.SetMemoryLimit(int64(memory) / 4 * 3) // garbage must not count
	ticks, done := time.NewTicker(watchPeriod), make(chan struct{})
	go func() {
		defer ticks.Stop()
		for {
			select {
			case <-done:
				return
			case <-ticks.C:
			}
			if memoryInUse() > memory {
				os.Exit(exitMemory)
			}
			if processorTime() > until {
				os.Exit(exitTime)
			}
		}
	}()
	return func() { close(done) }
}

func memoryInUse() object.Bytes {
	s := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(s)
	return object.Bytes(s[0].Value.Uint64() - s[1].Value.Uint64()) //nolint:gosec // no process has that much
}
