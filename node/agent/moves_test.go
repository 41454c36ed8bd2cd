package agent_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

// scriptedMoves is a storage whose rounds of copying do what a test says.
type scriptedMoves func(context.Context) error

func (scriptedMoves) Send(context.Context, *object.PersistentVolume, io.ReadWriteCloser) error {
	return nil
}

func (f scriptedMoves) Receive(ctx context.Context, _ *object.PersistentVolume, _ func(context.Context) (io.ReadWriteCloser, error), _ func(object.Transfer)) error {
	return f(ctx)
}

// beginMove restarts the agent n1 with a storage, and gives it a volume that is being copied.
func (w *world) beginMove(from, to string, round scriptedMoves, images ...string) {
	w.stop()
	w.moves = round
	w.m.keepVolume(1 << 30)
	w.m.editVolume(func(s *object.PersistentVolumeSpec) {
		s.Node, s.Move = from, &object.VolumeMove{ID: "m", Phase: object.MoveCopying, Images: images,
			From: object.VolumeLocation{Node: from}, To: object.VolumeLocation{Node: to, Source: object.VolumeSource{ID: "copy"}}}
	})
	w.start()
	time.Sleep(5 * time.Minute)
}

func (w *world) cancelMove() {
	w.m.editVolume(func(s *object.PersistentVolumeSpec) { s.Move = &object.VolumeMove{ID: "m", Phase: object.MoveFailed} })
	time.Sleep(time.Second)
}

func TestOnlyTheTargetReadsAVolume(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		w.beginMove("n1", "n2", func(context.Context) error { return nil })
		admitted := func(role, name, path string) bool {
			r, response := httptest.NewRequest(http.MethodGet, path, nil), httptest.NewRecorder()
			r.TLS = certified(role)
			r.TLS.PeerCertificates[0].Subject.CommonName = name
			w.agent.Handler().ServeHTTP(response, r)
			return response.Code != http.StatusForbidden
		}
		const path = "/v1/moves/default/db-0-data?step=m/copy"
		if !admitted("node", "n2", path) {
			t.Error("the target is refused")
		}
		for _, r := range [][3]string{
			{"node", "n3", path}, {"admin", "n2", path}, {"node", "n2", "/v1/moves/default/other?step=m/copy"},
			{"node", "n2", "/v1/moves/default/db-0-data?step=m/finish"}, {"node", "n2", "/v1/volumes/monday"}, {"node", "n2", "/v1/images"},
		} {
			if admitted(r[0], r[1], r[2]) {
				t.Errorf("%v is admitted", r)
			}
		}
		if w.cancelMove(); admitted("node", "n2", path) {
			t.Error("the target is admitted after the end of the move")
		}
	})
}

func TestTargetReportsItsCopy(t *testing.T) {
	broken := errors.New("the connection broke")
	for name, tt := range map[string]struct {
		err      error
		failures int32
		image    string
		trouble  string
	}{
		"source restarts": {err: broken, failures: 5, image: "db:1"},
		"source is gone":  {err: broken, failures: 1000, image: "db:1", trouble: "node n1 cannot copy it: the connection broke"},
		"disk is full":    {err: &object.Error{Code: object.CodeInvalid, Message: "no room"}, failures: 1, image: "db:1", trouble: "no room"},
		"no image":        {image: "db:missing", trouble: "the pods could not start there"},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, fake.Script{"db:missing": {Missing: true}}, func(w *world) {
				var rounds atomic.Int32
				w.beginMove("n2", "n1", func(context.Context) error {
					if rounds.Add(1) <= tt.failures {
						return tt.err
					}
					return nil
				}, tt.image)
				w.m.mu.Lock()
				defer w.m.mu.Unlock()
				got := w.m.measured // the node must not measure the data, which another node has
				if len(got) != 1 || !got[0].Copy || got[0].Data.Done != "m/copy" || !strings.Contains(got[0].Data.Trouble, tt.trouble) || (got[0].Data.Trouble == "") != (tt.trouble == "") {
					t.Errorf("the reports are %+v", got)
				}
				if tt.trouble == "" && rounds.Load() < tt.failures+10 {
					t.Errorf("the copy was not kept up to date: %d rounds", rounds.Load())
				}
			})
		})
	}
}

func TestCancelEndsTheCopy(t *testing.T) {
	inBubble(t, fake.Script{}, func(w *world) {
		var ended atomic.Bool
		w.beginMove("n2", "n1", func(ctx context.Context) error {
			<-ctx.Done()
			ended.Store(true)
			return ctx.Err()
		})
		if w.cancelMove(); !ended.Load() {
			t.Error("the copy continues")
		}
	})
}
