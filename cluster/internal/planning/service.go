package planning

import (
	"context"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/commit"
	"github.com/berthdev/berth/cluster/internal/imagepin"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

// Committer decides on plans and commits them, as [commit.Committer] does.
type Committer interface {
	CheckFormats(caller.Reader, *object.Plan) error
	Assess(caller.Reader, *object.Plan) error
	Submit(context.Context, caller.Request, commit.Submission) (uint64, error)
}

// Service makes and applies the plans of one request.
type Service struct {
	Committer    Committer
	Keys         *seal.Keyring // seals plans and encrypts sensitive values
	Types        plan.Types    // evaluates resource types; nil if there are none
	Fingerprints *Fingerprints
	Forecast     func(ctx context.Context, v *state.Snapshot, p *object.Plan, now time.Time) (object.Forecast, error)
	Stores       imagepin.Stores
	Limits       Limits
	Each         object.Each
	Now          func() time.Time
	Format       int    // that every master knows
	Version      string // of the masters

	// Masters and NodeTimeout are for plans of the loss of machines.
	Masters     func(context.Context, *state.Snapshot) []Master
	NodeTimeout time.Duration

	// Compared is called with the keys of the secrets with which a request compares values.
	Compared func([]object.SecretAt)
}
