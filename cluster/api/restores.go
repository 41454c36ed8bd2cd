package api

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/internal/commit"
	"github.com/berthdev/berth/cluster/internal/datasource"
	"github.com/berthdev/berth/cluster/internal/edit"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cluster/state"
)

const restoreRoute = "POST /v1/restores"

func (s *Server) restoreRoutes() {
	typed(s, op("POST", "/v1/restores", "Plan where volumes get their data from, or carry that plan out", "backups"), access{roles: onlyAdmin, users: true, leader: needLeader, whole: true}, s.postRestore)
}

// Survey is what the stores of backups have answered, by their locations.
type Survey = datasource.Survey

// SurveyStores lists the backups of volumes in the stores that serve any of some namespaces, or in all stores if no
// namespace is given. stores may be nil, which lists nothing.
func SurveyStores(ctx context.Context, v *state.Snapshot, keys *seal.Keyring, stores Backups, namespaces ...string) Survey {
	var (
		listing sync.WaitGroup
		mu      sync.Mutex
	)
	survey := Survey{}
	for b := range state.All[*object.Backup](v, object.KindBackup) {
		if len(namespaces) > 0 && !slices.ContainsFunc(namespaces, b.Serves) {
			continue
		}
		listing.Go(func() {
			var found datasource.Listing
			if stores != nil {
				var store BackupStore
				if store, found.Err = StoreOf(v, keys, b); found.Err == nil {
					found.Copies, found.Err = stores.Copies(ctx, store, false)
				}
			}
			mu.Lock()
			defer mu.Unlock()
			survey[b.Spec.Store()] = found
		})
	}
	listing.Wait()
	return survey
}

func (s *Server) postRestore(ctx context.Context, in *struct{ Body body[plan.DataRequest] }) (*answer[plan.Data], error) {
	request, err := in.Body.get()
	if err != nil {
		return nil, err
	}
	if request.Approve == "" {
		noteOf(ctx).action = "plan backup restore"
	}
	var p plan.Data
	switch {
	case s.Cluster.Format() < object.RestorationSince:
		err = &object.Error{Code: object.CodeInvalid, Reason: plan.ReasonOlderMasters, Message: "not all masters run a release that can plan a restore", Hint: "Upgrade all masters first; see berth master list."}
	case request.Node != "" && request == plan.DataRequest{Node: request.Node}:
		p, err = s.planRemoval(ctx, request.Node)
	case request.Node == "" && request.Volume.Kind == object.KindVolume && cmp.Or(request.From, request.Volume).Kind == object.KindVolume:
		p, err = s.restoreVolume(ctx, &request)
	default:
		err = &object.Error{Code: object.CodeInvalid, Message: "the request must name a volume, or a node and nothing else"}
	}
	may := s.reader(ctx).May
	for i := range p.Volumes {
		p.Volumes[i].Waits, p.Volumes[i].Unplaced = may.Text(p.Volumes[i].Waits), may.Text(p.Volumes[i].Unplaced)
		p.Volumes[i].Unconfirmed = may.Text(p.Volumes[i].Unconfirmed)
		p.Volumes[i].Stages = p.Volumes[i].Stages && s.Cluster.Format() >= object.ReplaySince
	}
	return &answer[plan.Data]{Body: p}, err
}

func (s *Server) planRemoval(ctx context.Context, node string) (plan.Data, error) {
	r, ref := s.reader(ctx), object.Ref{Kind: object.KindNode, Name: node}
	if err := r.MayWrite(ref); err != nil {
		return plan.Data{}, err
	}
	var namespaces []string
	for x := range r.State.VolumesOf(ref) {
		namespaces = append(namespaces, x.Namespace)
	}
	if len(namespaces) == 0 {
		return datasource.Describe(), nil
	}
	p, err := datasource.New(r.State, SurveyStores(ctx, r.State, s.Keys, s.Backups, namespaces...), s.Now()).PlanRemoval(ctx.Err, node)
	p.Volumes = slices.DeleteFunc(p.Volumes, func(x plan.VolumeData) bool { return !r.May.ReadsRef(x.Volume) })
	return p, err
}

// restoreVolume returns the plan of a request, and carries it out if the request approves it.
func (s *Server) restoreVolume(ctx context.Context, request *plan.DataRequest) (p plan.Data, err error) {
	refs := []object.Ref{request.Volume, cmp.Or(request.From, request.Volume)}
	if err := mayRestore(s.reader(ctx), refs); err != nil {
		return p, err
	}
	survey := SurveyStores(ctx, s.Cluster.Snapshot(), s.Keys, s.Backups, request.Volume.Namespace)
	if request.Approve == "" {
		r := s.reader(ctx)
		sources := datasource.New(r.State, survey, s.Now())
		d, err := chooseFor(r, sources, request)
		if err != nil {
			return p, err
		}
		return sources.Plan(ctx.Err, d)
	}
	build := func(r caller.Reader, c *object.Changeset) error {
		d, err := chooseFor(r, datasource.New(r.State, survey, c.Time), request)
		if err != nil {
			return err
		}
		if p = datasource.Describe(d); p.Digest != request.Approve {
			return &object.Error{Code: object.CodeConflict, Ref: request.Volume, Message: "has other sources than the plan has shown", Hint: "Nothing was changed. Run the command again."}
		}
		c.Expect = append(c.Expect, r.May.Used()...)
		if d.InPlace() != nil || request.Stage {
			return fetchAll(r.State, c, p)
		}
		d.Write(c)
		return nil
	}
	_, err = s.committer(ctx).Submit(ctx, requestOf(ctx), commit.Submission{Reason: "restored " + request.Volume.Name, Refs: refs, Build: build, Authorized: true})
	return p, err
}

// fetchAll adds the tasks that restore backups beside the data of their volumes, and notes them in the plan.
func fetchAll(v *state.Snapshot, c *object.Changeset, p plan.Data) (err error) {
	for i := range p.Volumes {
		if x := &p.Volumes[i]; x.InPlace || x.Stages {
			if x.Task, err = edit.Fetch(v, c, x); err != nil {
				return err
			}
		}
	}
	return nil
}

// chooseFor returns the decision for a request, if its sender may write all volumes that it changes.
func chooseFor(r caller.Reader, sources *datasource.Sources, request *plan.DataRequest) (*datasource.Decision, error) {
	x, ok := state.Find[*object.PersistentVolume](r.State, request.Volume)
	if !ok {
		return nil, r.NotFound(request.Volume)
	}
	d, err := sources.Choose(x, request)
	if unread, ok := errors.AsType[*datasource.UnreadError](err); ok {
		if err = unread.Err; !r.May.ReadsRef(unread.Backup.Ref()) {
			err = errForeignStore(unread.Backup)
		}
		if of := cmp.Or(request.From, request.Volume); unread.Others {
			err = &object.Error{Code: object.CodeInvalid, Ref: of, Message: "may have a newer backup: " + err.Error(),
				Hint: "To restore a backup from another store, name it with --id. " + datasource.ListHint(of)}
		}
	}
	if err != nil {
		return nil, err
	}
	if d.RunsCommands() {
		if err := r.May.Refuse(r.May.ForVolumeCommands(x, "restore a dump into")); err != nil {
			return nil, err
		}
	}
	return d, mayRestore(r, d.Volumes())
}

func mayRestore(r caller.Reader, volumes []object.Ref) error {
	for _, ref := range volumes {
		if err := r.May.Refuse(r.May.Read(ref)); err != nil {
			return err
		}
		if err := r.May.Refuse(r.May.Need(ref, "restore the backup of", object.Right{May: object.MayWrite, Kind: ref.Kind, Namespace: ref.Namespace}, "")); err != nil {
			return err
		}
	}
	return nil
}
