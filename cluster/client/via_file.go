package client

import (
	"encoding/json"
	"errors"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"

	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/textfile"
)

// viaSuffix names the file beside a configuration that has the SSH hosts of its clusters. Released clients refuse a
// configuration with an unknown field, so they would otherwise lose access to all of its clusters.
const viaSuffix = ".via"

// readVia returns the SSH hosts for the configuration at path, by cluster.
func readVia(path string) (hosts map[string][]string, _ error) {
	text, err := os.ReadFile(path + viaSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err == nil {
		text, err = textfile.Plain(text)
	}
	if err == nil {
		err = json.Unmarshal(text, &hosts)
	}
	if err != nil {
		e := object.Errorf(object.CodeInvalid, object.Ref{}, "the SSH hosts in %s cannot be read: %w", path+viaSuffix, err)
		e.Hint = "Correct the file, or delete it and run berth cluster set-via."
		return nil, e
	}
	return hosts, nil
}

// addVia gives the clusters their stored SSH hosts.
func (f File) addVia(path string) error {
	hosts, err := readVia(path)
	for name, x := range f.Clusters {
		x.Via = hosts[name]
		f.Clusters[name] = x
	}
	return err
}

// writeVia stores the SSH hosts of the clusters if they have changed.
func (f File) writeVia(path string) error {
	hosts := map[string][]string{}
	for name, x := range f.Clusters {
		if len(x.Via) > 0 {
			hosts[name] = x.Via
		}
	}
	if stored, err := readVia(path); err == nil && maps.EqualFunc(stored, hosts, slices.Equal) {
		return nil
	}
	return durable.Write(path+viaSuffix, 0o600, func(w io.Writer) error { return json.NewEncoder(w).Encode(hosts) })
}
