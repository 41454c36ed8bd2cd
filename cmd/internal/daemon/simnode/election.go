package simnode

import (
	"encoding/json"
	"os"
	"path/filepath"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/node/fake"
)

// directoryElection is the election of nodes in separate processes. Each member writes one file below the directory.
type directoryElection string

func (d directoryElection) Announce(set object.Ref, c fake.Candidate) ([]fake.Candidate, error) {
	dir := filepath.Join(string(d), set.Namespace, set.Name)
	if err := writeCandidate(dir, c); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var all []fake.Candidate
	for _, f := range files {
		if filepath.Ext(f.Name()) != ".json" {
			continue
		}
		text, err := os.ReadFile(filepath.Join(dir, f.Name()))
		if err != nil {
			return nil, err
		}
		var entry fake.Candidate
		if json.Unmarshal(text, &entry) == nil { // a crash of the machine may have left the file empty
			all = append(all, entry)
		}
	}
	return all, nil
}

// writeCandidate replaces the file of a member atomically. It does not sync it, because entries expire within seconds.
func writeCandidate(dir string, c fake.Candidate) error {
	text, err := json.Marshal(c)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	name := filepath.Join(dir, c.Member)
	if err := os.WriteFile(name+".new", text, 0o600); err != nil {
		return err
	}
	return os.Rename(name+".new", name+".json")
}
