package client

import (
	"context"
	"net/http"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// RunBackup asks for a run of a backup, which starts when the current run has ended. It returns the request
// whose ID the run will have: an equal request that is already waiting takes the place of this one.
func (c *Client) RunBackup(ctx context.Context, backup object.Ref, r object.BackupRequest) (object.BackupRequest, error) {
	var out object.BackupRequest
	k, err := backupCall(http.MethodPost, backup, "/runs")
	if err != nil {
		return out, err
	}
	k.repeatable = true // the masters recognize the ID
	err = c.request(ctx, k, r, &out)
	return out, err
}

// BackupCopies lists what is in the store of a backup, oldest first, as far as the caller may read it.
func (c *Client) BackupCopies(ctx context.Context, backup object.Ref) ([]object.BackupCopy, error) {
	return c.copies(ctx, backup)
}

// VolumeCopies lists the backups of a volume in all stores that serve its namespace, oldest first, as
// object.BackupCopy.IsOf selects them. The volume need not exist any more. If only some stores can be read, it
// returns their copies together with an error.
func (c *Client) VolumeCopies(ctx context.Context, volume object.Ref) ([]object.BackupCopy, error) {
	return c.copies(ctx, volume)
}

func (c *Client) copies(ctx context.Context, of object.Ref) ([]object.BackupCopy, error) {
	k, err := backupCall(http.MethodGet, of, "/copies")
	if err != nil {
		return nil, err
	}
	var out struct {
		Items      []object.BackupCopy `json:"items"`
		Incomplete *object.Error       `json:"incomplete"`
	}
	if err := c.request(ctx, k, nil, &out); err != nil {
		return nil, err
	}
	if out.Incomplete != nil {
		return out.Items, out.Incomplete
	}
	return out.Items, nil
}

// VolumeStore returns what opens the store that the unfinished task of a volume names. Only the volume's node
// may ask.
func (c *Client) VolumeStore(ctx context.Context, volume object.Ref) (object.BackupAccess, error) {
	var out object.BackupAccess
	k, err := backupCall(http.MethodGet, volume, "/store")
	if err != nil {
		return out, err
	}
	err = c.request(ctx, k, nil, &out)
	return out, err
}

func backupCall(method string, of object.Ref, suffix string) (call, error) {
	p, err := path(of)
	return call{method: method, path: p + suffix, needs: needsFor("backups", object.VolumeTask{Backup: &object.VolumeBackup{}})}, err
}

const restoresPath = "/v1/restores"

// RestoreData returns the plan of a restore, and carries it out if the request approves it.
func (c *Client) RestoreData(ctx context.Context, r plan.DataRequest) (plan.Data, error) {
	var out plan.Data
	k := call{method: http.MethodPost, path: restoresPath, repeatable: r.Approve == "",
		needs: func() object.Need { return object.Need{Format: object.RestorationSince, What: "plans of restores"} }}
	err := c.request(ctx, k, r, &out)
	return out, err
}
