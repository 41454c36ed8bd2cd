package datasource

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// unconfirmed returns why the source of a volume may not exist, or "".
func (d *Decision) unconfirmed(c *choice) string {
	switch {
	case !c.decided():
		return c.waits
	case c.from.backup != nil:
		return d.s.unconfirmedBackup(c.volume, c.from.backup)
	case c.rejoin: // it depends on the member that is restored, if there is one
		for _, seed := range d.choices {
			if seed.from.backup != nil && seed.volume.Spec.As == c.volume.Spec.As {
				return d.unconfirmed(seed)
			}
		}
	}
	return ""
}

// unconfirmedBackup returns "" if its store has listed a backup. The state also remembers backups that no longer exist.
func (s *Sources) unconfirmedBackup(x *object.PersistentVolume, saved *object.BackupCopy) string {
	block := s.v.BackupWith(saved.Store, x.Namespace)
	listing, asked := s.survey[saved.Store]
	switch {
	case block == nil:
		return "no backup block for its namespace has the store of its newest backup"
	case !asked || listing.Err != nil:
		return "the store of " + block.Ref().String() + " is missing or cannot be read"
	case !slices.ContainsFunc(listing.Copies, func(c object.BackupCopy) bool { return c.ID == saved.ID }):
		return "the store of " + block.Ref().String() + " no longer has its newest backup"
	}
	return ""
}
