package storage

import (
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Found returns the volumes whose data this node has or has used: those in its own directory, those in the
// directories of classes, and those on network storage that its pods have mounted. Other data on network
// storage may belong to another cluster.
func (s *Storage) Found(classes []*object.VolumeClass) []object.FoundVolume {
	found := map[string]object.FoundVolume{}
	addDirectory(found, s.own, "")
	for _, c := range classes {
		if d := c.Spec.Directory; d != nil && !d.SharedByNodes {
			addDirectory(found, d.Path, d.Path)
		}
	}
	marked := slices.Concat(s.marked(knownDirectory), s.marked(partialDirectory))
	for _, v := range marked {
		if _, seen := found[v.ID]; v.Remote {
			found[v.ID] = object.FoundVolume{}
		} else if !seen && v.Path != "" {
			addDirectory(found, v.Path, v.Path) // its class is not known any more
		}
	}
	for _, v := range marked { // only marks have the origin of data that has moved
		if x, ok := found[v.ID]; ok {
			x.Source, x.Partial = v, s.isPartial(&v)
			found[v.ID] = x
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b object.FoundVolume) int { return strings.Compare(a.Source.ID, b.Source.ID) })
}

// marked returns the sources in a directory of marks, except those of imported directories.
func (s *Storage) marked(directory string) (out []object.VolumeSource) {
	marks, _ := os.ReadDir(filepath.Join(s.own, directory)) // there is none before the first volume
	for _, e := range marks {
		var v object.VolumeSource
		text, err := os.ReadFile(filepath.Join(s.own, directory, e.Name()))
		if err == nil && json.Unmarshal(text, &v) == nil && v.ID == e.Name() && !v.Imported { // earlier releases left the file empty
			out = append(out, v)
		}
	}
	return out
}

// addDirectory adds the volumes in a directory. path is what their sources say.
func addDirectory(found map[string]object.FoundVolume, dir, path string) {
	entries, _ := os.ReadDir(dir) // Room reports a directory that cannot be read
	for _, e := range entries {
		id, enforced := strings.CutSuffix(e.Name(), ".ext4")
		x := object.FoundVolume{Source: object.VolumeSource{ID: id, Path: path, Enforced: enforced}}
		if _, ok := x.Source.FirstRef(); !ok || enforced == e.IsDir() {
			continue
		}
		if is, err := e.Info(); err == nil && enforced {
			x.Size = object.Bytes(is.Size())
		}
		found[id] = x
	}
}
