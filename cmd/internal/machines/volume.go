package machines

import (
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// Volume is a persistent volume whose data would be lost with a node's disk.
type Volume struct {
	Ref  object.Ref `json:"ref"`
	Node string     `json:"node"`
	// Origin is what the volume would be restored from. Plans read it only for the nodes in Options.Replace and Options.Lost.
	Origin Origin `json:"origin,omitzero"`
	// Source describes Origin for the user, such as "the backup of 2027-01-01 03:00 UTC".
	Source string `json:"source,omitempty"`
	// Unconfirmed says why Origin may not exist. The volume then needs Options.DestroyData, but is kept in case it does.
	Unconfirmed string `json:"unconfirmed,omitempty"`
}

// Origin has the properties of a restore that the user approves.
type Origin struct {
	From   string    `json:"from"`             // as in plan.VolumeData
	Time   time.Time `json:"time,omitzero"`    // of its last writes, in UTC; zero if it is current
	Behind bool      `json:"behind,omitempty"` // other members keep newer data
	Waits  bool      `json:"waits,omitempty"`  // the restore does not begin without a person
}

// OnlyCopy reports whether the volume has nothing to be restored from.
func (v Volume) OnlyCopy() bool { return v.Origin == Origin{} }

// ApprovedBy reports whether the volumes of an approved step show what would now happen to v.
func (v Volume) ApprovedBy(approved []Volume) bool {
	return slices.ContainsFunc(approved, func(shown Volume) bool {
		if shown.Ref != v.Ref || shown.Node != v.Node {
			return false
		}
		if shown.OnlyCopy() && shown.Source != "" { // Saved plans of format 5 have only the description.
			return shown.Source == v.Source
		}
		newDoubt := v.Unconfirmed != "" && shown.Unconfirmed == ""
		return shown.Origin == v.Origin && !newDoubt
	})
}
