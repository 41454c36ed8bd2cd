package storage

import (
	"os"

	"github.com/berthdev/berth/cluster/object"
)

// MarkSuperseded records that other data has taken the place of data which this node has used, as after a move. If the
// masters later return to an older state and the node of the other data is lost, only this mark shows that the copy
// here is outdated. A later epoch of the data can be used again.
func (s *Storage) MarkSuperseded(v *object.VolumeSource) error {
	if err := check(v); err != nil {
		return err
	}
	if seen, err := s.seenBefore(v); err != nil || !seen || v.Imported {
		return err
	}
	text, _ := os.ReadFile(s.markPath(handedDirectory, v)) // a mark that is missing or unreadable is written again
	if marked, err := object.ParseVolumeSource(string(text)); err == nil && marked.Epoch >= v.Epoch {
		return nil
	}
	return s.writeMark(handedDirectory, v)
}
