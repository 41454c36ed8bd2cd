package lookup

import (
	"errors"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// PlanRestore asks where volumes would get their data from. planned is false if a master runs an earlier release,
// which makes no such plans.
func PlanRestore(s *cli.Session, cl *client.Client, r plan.DataRequest) (p plan.Data, planned bool, err error) {
	if p, err = cl.RestoreData(s.Ctx, r); err == nil {
		return p, true, nil
	}
	if e, ok := errors.AsType[*object.Error](err); ok && e.Reason == plan.ReasonOlderMasters && !r.Set && !r.Empty && r.To+r.Store == "" {
		return p, false, nil
	}
	return p, false, err
}
