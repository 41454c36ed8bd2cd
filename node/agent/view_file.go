package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/timing"
)

func (a *Agent) viewPath() string { return filepath.Join(a.cfg.Dir, viewFile) }

// firstViewWait is how long an agent waits for a view from the masters before it applies the saved one. It can ask two
// masters in that time.
const firstViewWait = 2 * timing.SecondTry

// needsSavedView waits for the first view from the masters, and reports whether they have failed to send it. The saved
// view is only a fallback, because the node's rules can be newer. For example, an agent removes a pod from its rules,
// acknowledges that, and is killed before it has saved the view. The pod has then stopped, and must not get traffic again.
func (a *Agent) needsSavedView(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return false
	case <-a.view.changed:
		a.view.signal() // applyViews has yet to take it
		return false
	case <-a.view.failed:
		return true
	case <-time.After(firstViewWait):
		return true
	}
}

// touchView requests that the view is saved.
func (a *Agent) touchView(v *object.NetworkView) {
	a.mu.Lock()
	a.unsaved = v
	a.mu.Unlock()
	a.requestSave()
}

// saveView writes the view for an agent that starts while no master answers.
func (a *Agent) saveView() error {
	a.mu.Lock()
	v := a.unsaved
	a.unsaved = nil
	a.mu.Unlock()
	if v == nil {
		return nil
	}
	b, err := encodeView(v)
	if err != nil {
		return err
	}
	return durable.Replace(a.viewPath(), b)
}

// laterView is the stored form of a view that needs a format later than the first. Releases that do
// not know the format cannot read it and start without a view; reading it partially could let
// forbidden packets pass.
type laterView struct {
	_      struct{} `cbor:",toarray"`
	Format int
	View   *object.NetworkView
}

func encodeView(v *object.NetworkView) ([]byte, error) {
	if format := object.Needs(v).Format; format > 1 {
		return object.Encode(laterView{Format: format, View: v})
	}
	return object.Encode(v)
}

func decodeView(b []byte) (*object.NetworkView, error) {
	v := &object.NetworkView{}
	first := object.Decode(b, v)
	if first == nil {
		return v, nil
	}
	var later laterView
	if err := object.Decode(b, &later); err != nil || later.View == nil {
		return nil, first
	}
	if later.Format > object.Format {
		return nil, fmt.Errorf("it has format %d, and this version reads formats up to %d", later.Format, object.Format)
	}
	return later.View, nil
}

// loadView returns the view that saveView wrote last, or nil.
func (a *Agent) loadView() (*object.NetworkView, error) {
	b, err := os.ReadFile(a.viewPath())
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	v, err := decodeView(b)
	if err != nil {
		return nil, fmt.Errorf("%s cannot be used: %w", a.viewPath(), err)
	}
	return v, nil
}
