package masterd

import (
	"context"
	"os"
	"time"

	"github.com/berthdev/berth/cluster/api"
	"github.com/berthdev/berth/cluster/master"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/cmd/internal/daemon/backupstore"
)

func (c *Config) backups() api.Backups { return backupstore.New(c.Data) }

// SurveyStores lists the backups of volumes in all stores that the saved state knows, for Recovered and PlanSources.
// It returns the errors of the stores that cannot be read, by their locations.
func (s *Saved) SurveyStores(ctx context.Context) (map[string]error, error) {
	cache, err := os.MkdirTemp("", "berth-stores-*")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(cache)
	s.stores = api.SurveyStores(ctx, s.State, s.keys, backupstore.New(cache))
	failed := map[string]error{}
	for store, listing := range s.stores {
		if listing.Err != nil {
			failed[store] = listing.Err
		}
	}
	return failed, ctx.Err()
}

// Images returns the built and imported images that the workloads of the saved state need.
func (s *Saved) Images() []object.ImageRecordSpec { return api.RunningImages(s.State) }

// PlanSources returns where the lost volumes of the recovered state get their data from.
func (s *Saved) PlanSources(ctx context.Context, recovered *state.Snapshot) (plan.Data, error) {
	return master.PlanSources(ctx, recovered, s.stores, time.Now())
}
