package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/operator"
)

// pod returns a member's pod, which runs and is ready.
func pod(index int, created uint64, change ...func(*object.Pod)) *object.Pod {
	p := &object.Pod{Meta: object.Meta{Name: fmt.Sprint("db-members-", index), Created: created, Owner: object.Ref{Kind: object.KindStatefulSet, Name: "db-members"}}}
	p.Spec.Ordinal, p.Status.Phase, p.Status.Ready = index, object.PodRunning, true
	for _, f := range change {
		f(p)
	}
	return p
}

func lost(p *object.Pod)     { p.Status.Phase, p.Status.Ready = object.PodLost, false }
func notReady(p *object.Pod) { p.Status.Ready = false }

// TestReconcile has each decision. answers are those of the members, which do not answer without one.
func TestReconcile(t *testing.T) {
	ago := func(d time.Duration) map[int]time.Time { return map[int]time.Time{0: time.Now().Add(-d)} }
	for _, c := range []struct {
		name    string
		vars    postgres
		pods    []*object.Pod
		answers map[int]string
		want    string // primary, synced, fenced and ready, and what was done
	}{
		{"a new primary without a replica", postgres{Replicas: 2, Synced: -1}, []*object.Pod{pod(0, 5)}, map[int]string{0: "f||"}, "0 -1 0 true"},
		{"a replica follows: the primary is to wait for it", postgres{Replicas: 2, Synced: -1}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "f||member1 streaming async"},
			"0 -1 0 true; 0: ALTER SYSTEM SET synchronous_standby_names = 'member1'; 0: SELECT pg_reload_conf()"},
		{"a replica that catches up is not waited for", postgres{Replicas: 2, Synced: -1}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "f||member1 catchup async"}, "0 -1 0 true"},
		{"the primary waits for it: it can take over once it has confirmed", postgres{Replicas: 2, Synced: -1}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "f|member1|member1 streaming sync"},
			"0 1 0 true; 0: SELECT pg_logical_emit_message(true, '', '')"},
		{"the replica is gone: first it cannot take over", postgres{Replicas: 2, Synced: 1}, []*object.Pod{pod(0, 5)}, map[int]string{0: "f|member1|"}, "0 -1 0 true"},
		{"and then the primary goes on alone", postgres{Replicas: 2, Synced: -1}, []*object.Pod{pod(0, 5)}, map[int]string{0: "f|member1|"},
			"0 -1 0 true; 0: ALTER SYSTEM SET synchronous_standby_names = ''; 0: SELECT pg_reload_conf()"},
		{"the primary is silent for a moment", postgres{Replicas: 2, Synced: 1, Created: true, Silent: ago(5 * time.Second)}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{1: "t||"}, "0 1 0 false"},
		{"it is silent for too long", postgres{Replicas: 2, Synced: 1, Created: true, Silent: ago(11 * time.Second)}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{1: "t||"}, "1 -1 0 false; 1: SELECT 1"},
		{"the replica is silent, too", postgres{Replicas: 2, Synced: 1, Created: true, Silent: ago(11 * time.Second)}, []*object.Pod{pod(0, 5), pod(1, 6)}, nil, "0 1 0 false"},
		{"no replica has every row", postgres{Replicas: 2, Synced: -1, Created: true, Silent: ago(time.Hour)}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{1: "t||"}, "0 -1 0 false; no replica can take over"},
		{"chosen: the pods of that time", postgres{Replicas: 2, Primary: 1, Synced: -1, Created: true}, []*object.Pod{pod(0, 9), pod(1, 6)}, map[int]string{1: "t||"}, "1 -1 9 false"},
		{"the former primary may write: it ends first", postgres{Replicas: 2, Primary: 1, Synced: -1, Fenced: 9}, []*object.Pod{pod(0, 9, notReady), pod(1, 6)}, map[int]string{1: "t||"}, "1 -1 9 false; stop 0"},
		{"it does write", postgres{Replicas: 2, Primary: 1, Synced: -1, Fenced: 9}, []*object.Pod{pod(0, 9), pod(1, 6)}, map[int]string{0: "f||", 1: "t||"}, "1 -1 9 false; stop 0"},
		{"it is stopping", postgres{Replicas: 2, Primary: 1, Synced: -1, Fenced: 9}, []*object.Pod{pod(0, 9, notReady, func(p *object.Pod) { p.Status.Phase = object.PodStopping }), pod(1, 6)}, map[int]string{1: "t||"}, "1 -1 9 false; stop 0"},
		{"it has ended with its node", postgres{Replicas: 2, Primary: 1, Synced: -1, Fenced: 9}, []*object.Pod{pod(0, 9, lost), pod(1, 6)}, map[int]string{1: "t||"}, "1 -1 9 false; 1: SELECT pg_promote()"},
		{"its successor knows the new primary", postgres{Replicas: 2, Primary: 1, Synced: -1, Fenced: 9}, []*object.Pod{pod(0, 12, notReady), pod(1, 6)}, map[int]string{1: "t||"}, "1 -1 9 false; 1: SELECT pg_promote()"},
		{"a third one is a replica", postgres{Replicas: 3, Primary: 1, Synced: -1, Fenced: 9}, []*object.Pod{pod(1, 6), pod(2, 7)}, map[int]string{1: "t||", 2: "t||"}, "1 -1 9 false; 1: SELECT pg_promote()"},
		{"fewer members: the primary is to be one that stays", postgres{Replicas: 1, Primary: 1, Synced: 0}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{1: "f|member0|member0 streaming sync"}, "0 -1 0 true"},
		{"a replica does not follow for too long", postgres{Replicas: 2, Primary: 1, Synced: -1, Silent: ago(time.Hour)}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "f", 1: "f||"},
			"1 -1 0 true; 0: touch /data/db/outdated; stop 0"},
		{"it gets a minute", postgres{Replicas: 2, Primary: 1, Synced: -1}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "f", 1: "f||"}, "1 -1 0 true"},
		{"a former primary does not", postgres{Replicas: 2, Primary: 1, Synced: -1}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "t", 1: "f||"}, "1 -1 0 true; 0: touch /data/db/outdated; stop 0"},
		{"the primary's data was given up", postgres{Replicas: 2, Synced: -1, Created: true, Silent: ago(time.Hour)}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "empty", 1: "15|t"}, "1 -1 0 false"},
		{"restored: a later timeline wins", postgres{Replicas: 2, Synced: 1, Fenced: 3, History: "old"}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "19|f", 1: "25|t"}, "1 -1 0 false"},
		{"restored: the replica is ahead", postgres{Replicas: 2, Synced: -1, History: "old"}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "13|f", 1: "15|t"}, "1 -1 0 false"},
		{"restored: a current primary stays", postgres{Replicas: 2, Synced: 1, History: "old"}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "15|f", 1: "15|t"}, "0 -1 0 false"},
		{"restored: the primary is empty", postgres{Replicas: 2, Synced: -1, History: "old"}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{0: "empty", 1: "15|t"}, "1 -1 0 false"},
		{"restored: a silent member may have more", postgres{Replicas: 2, Synced: 1, Silent: ago(time.Hour), History: "old"}, []*object.Pod{pod(0, 5), pod(1, 6)}, map[int]string{1: "15|t"}, "0 1 0 false"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var done []string
			db := &operator.Instance[postgres]{Ref: object.Ref{Name: "db"}, Vars: c.vars, Pods: c.pods,
				Exec: func(_ context.Context, p *object.Pod, command ...string) (string, error) {
					if p == nil || c.answers[p.Spec.Ordinal] == "" {
						return "", errors.New("no answer")
					}
					what := command[len(command)-1]
					if asked, empty := strings.HasPrefix(what, "test "), c.answers[p.Spec.Ordinal] == "empty"; asked != empty {
						return "", errors.New("exit code 1")
					} else if empty {
						return "", nil
					}
					if !strings.Contains(what, "pg_is_in_recovery") {
						done = append(done, fmt.Sprintf("; %d: %s", p.Spec.Ordinal, what))
					}
					return c.answers[p.Spec.Ordinal], nil
				},
				Stop: func(_ context.Context, p *object.Pod) error {
					done = append(done, fmt.Sprint("; stop ", p.Spec.Ordinal))
					return nil
				}}
			if err := reconcile(t.Context(), db); err != nil {
				done = append(done, "; "+strings.Split(err.Error(), ":")[0])
			}
			v := db.Vars
			if got := fmt.Sprintf("%d %d %d %t", v.Primary, v.Synced, v.Fenced, v.Ready) + strings.Join(done, ""); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}
