package agent_test

import (
	"context"
	"log"
	"log/slog"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// slowLog delays its callers as a busy machine would: each message takes a second of virtual time.
type slowLog struct{ slog.Handler }

func (l slowLog) WithAttrs([]slog.Attr) slog.Handler { return l }

func (slowLog) Enabled(context.Context, slog.Level) bool {
	<-time.After(time.Second)
	return false
}

// useSlowLog replaces the default logger, which a new agent keeps, until restore is called.
func useSlowLog() (restore func()) {
	logger, output, flags := slog.Default(), log.Writer(), log.Flags()
	slog.SetDefault(slog.New(slowLog{slog.DiscardHandler}))
	return func() {
		slog.SetDefault(logger)
		log.SetOutput(output)
		log.SetFlags(flags)
	}
}

// A pod that is reported as not ready leaves its services, so no report of a restarted agent may say so,
// however slowly that agent takes over the containers.
func TestAdoptedPodStaysReadyOnABusyMachine(t *testing.T) {
	inBubble(t, nil, func(w *world) {
		template := one("web:1")
		template.Init = []object.Container{{Name: "check", Image: "check:1"}}
		template.Containers = append(template.Containers, object.Container{Name: "proxy", Image: "proxy:1"})
		ref := w.m.create("web-0", template)
		checking := w.m.wait(w.t, ref, time.Minute, "checking", func(s object.PodStatus) bool {
			return len(s.Containers) > 0 && s.Containers[0].State == "running"
		})
		w.r.Kill(checking.Containers[0].ID, 0, false)
		w.m.wait(w.t, ref, time.Minute, "ready", ready)
		<-time.After(time.Minute)
		w.stop()
		earlier := len(w.m.past(ref))

		restore := useSlowLog()
		w.start()
		restore()
		<-time.After(time.Minute)

		reports := w.m.past(ref)[earlier:]
		if len(reports) == 0 {
			w.t.Fatal("the restarted agent has not reported the pod")
		}
		for _, s := range reports {
			if !s.Ready {
				w.t.Errorf("the pod was reported as %s and not ready", s.Phase)
			}
		}
	})
}
