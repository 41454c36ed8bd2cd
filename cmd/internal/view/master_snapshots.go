package view

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// MasterSnapshots returns the state of the snapshots that a master keeps on its disk.
func MasterSnapshots(s object.MasterStorage, now time.Time) string {
	text := "none"
	switch {
	case s == object.MasterStorage{}:
		return "-"
	case !s.Snapshot.IsZero():
		text = fmt.Sprintf("%s ago, %d kept", phrase.Age(s.Snapshot, now), s.Snapshots)
	}
	if s.Interval == 0 {
		text += ", schedule off"
	}
	if s.Failure != "" {
		text += ", failing: " + s.Failure
	}
	return text
}
