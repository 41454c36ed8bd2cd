package notify

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// world is a cluster and its receivers in virtual time. Each receiver is a host with the name of its notification.
type world struct {
	t      *testing.T
	start  time.Time
	resign func()

	mu       sync.Mutex
	store    *state.Store
	noQuorum bool
	disk     *object.DiskUsage   // of node n1
	answers  map[string]int      // status by host; 0 means 200, and hangs no answer
	got      map[string][]string // by host and path
}

const hangs = -1

func inWorld(t *testing.T, test func(*world)) {
	synctest.Test(t, func(t *testing.T) {
		w := &world{t: t, start: time.Now(), resign: func() {}, store: state.New(), answers: map[string]int{}, got: map[string][]string{}}
		defer func() { w.resign() }()
		w.put(&object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "shop"}})
		w.addReceiver("ops")
		w.elect()
		w.pass(time.Second) // changes fall between the rounds
		test(w)
	})
}

func meta(kind object.Kind, name string) object.Meta {
	return object.Meta{Kind: kind, Namespace: "shop", Name: name}
}

func (w *world) addReceiver(name string, namespaces ...string) *object.Notification {
	secret := &object.Secret{Meta: meta(object.KindSecret, name)}
	secret.Spec.Data = map[string]object.Sensitive{"url": {}, "heartbeat_url": {}}
	n := &object.Notification{Meta: meta(object.KindNotification, name), Spec: object.NotificationSpec{Secret: name, Format: "json", Namespaces: namespaces}}
	w.put(secret)
	w.put(n)
	return n
}

// elect starts a notifier that knows only the state.
func (w *world) elect() {
	w.resign()
	ctx, cancel := context.WithCancel(w.t.Context())
	var running sync.WaitGroup
	running.Go(func() { Notifier{Log: slog.New(slog.NewTextHandler(w.t.Output(), nil)), Transport: w}.Run(ctx, w) })
	w.resign = func() {
		cancel()
		running.Wait()
	}
}

func (w *world) pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

func (w *world) change(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// put adds or replaces an object.
func (w *world) put(o object.Object) {
	w.change(func() {
		all, v := []object.Object{o}, w.store.Snapshot()
		for _, kind := range object.Kinds() {
			for old := range v.List(kind.Kind) {
				if old.Ref() != o.Ref() {
					all = append(all, old)
				}
			}
		}
		w.store = state.Load(v.Index()+1, all)
	})
}

func (w *world) setNode(name string, condition object.NodeCondition, spec object.NodeSpec) {
	w.put(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: name}, Spec: spec, Status: object.NodeStatus{Condition: condition}})
}

// expect compares the requests since its last call: their seconds, and the keys that they open (+), repeat (=) and resolve (-).
func (w *world) expect(address string, want ...string) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	if !slices.Equal(w.got[address], want) {
		w.t.Errorf("%s has got %q, want %q", address, w.got[address], want)
	}
	delete(w.got, address)
}

func (w *world) RoundTrip(r *http.Request) (*http.Response, error) {
	summary := []string{fmt.Sprint(time.Since(w.start).Seconds())}
	status := http.StatusOK
	if r.Method == http.MethodPost {
		var m message
		body, _ := io.ReadAll(r.Body)
		if err := json.Unmarshal(body, &m); err != nil || bytes.Contains(body, []byte(password)) {
			w.t.Errorf("got %s, %v", body, err)
		}
		for _, p := range m.Opened {
			summary = append(summary, "+"+p.Key)
		}
		for _, p := range m.Resolved {
			summary = append(summary, "-"+p.Key)
		}
		for _, p := range m.StillOpen {
			summary = append(summary, "="+p.Key)
		}
		w.change(func() { status = cmp.Or(w.answers[r.Host], status) })
	}
	response := &http.Response{StatusCode: status, Header: http.Header{"Location": {"http://elsewhere/"}}, Body: http.NoBody}
	switch status {
	case hangs:
		<-r.Context().Done()
		return nil, r.Context().Err()
	case http.StatusTooManyRequests:
		response.Header.Set("Retry-After", "299.5")
	case http.StatusOK:
		w.change(func() { w.got[r.Host+r.URL.Path] = append(w.got[r.Host+r.URL.Path], strings.Join(summary, " ")) })
	}
	return response, nil
}

func (w *world) Snapshot() (v *state.Snapshot) {
	w.change(func() { v = w.store.Snapshot() })
	return v
}

func (w *world) Barrier(context.Context) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.noQuorum {
		return errors.New("no quorum")
	}
	return nil
}

func (w *world) Propose(_ context.Context, c object.Changeset) (_ uint64, err error) {
	w.change(func() { _, err = w.store.Apply(w.store.Snapshot().Index()+1, c) })
	return 0, err
}

func (w *world) Status() object.ClusterStatus { return object.ClusterStatus{} }

func (w *world) Usage(context.Context) (all []object.NodeUsage) {
	w.change(func() { all = []object.NodeUsage{{Node: "n1", Disk: w.disk}} })
	return all
}

func (w *world) Reveal(secret *object.Secret, key string) (string, error) {
	return "\ufeffhttp://" + secret.Name + "/" + key + "?token=" + password + "\r\n", nil
}
