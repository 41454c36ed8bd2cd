package machine

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/durable"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// ClusterAddCmd is `berth cluster add`.
type ClusterAddCmd struct {
	From string `arg:"" type:"path" help:"Client configuration file to read, or its directory."`
}

// Run copies the clusters with their certificates into the client configuration. If a name is taken
// by another cluster, the copy gets a number.
func (c *ClusterAddCmd) Run(s *cli.Session) error {
	from := c.From
	if info, err := os.Stat(from); err == nil && info.IsDir() {
		from = filepath.Join(from, "config")
	}
	added, err := client.ReadFile(from)
	if err != nil {
		return err
	}
	if len(added.Clusters) == 0 {
		return &object.Error{Code: object.CodeNotFound, Message: from + " has no cluster", Hint: "A master's client configuration is in its data directory: admin/config"}
	}
	path := client.ConfigPath(s.Environ)
	f, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	for _, old := range slices.Sorted(maps.Keys(added.Clusters)) {
		if err := pki.CheckName(old); err != nil {
			return &object.Error{Code: object.CodeInvalid, Message: from + ": " + err.Error()}
		}
		x, name := added.Clusters[old], old
		if _, err := openssh.Via(x.Via, ""); err != nil { // It checks the hosts, and does not connect.
			return object.Errorf(object.CodeInvalid, object.Ref{}, "%s: via of %s: %w", from, old, err)
		}
		for n := 2; ; n++ {
			known, taken := f.Clusters[name]
			if !taken || slices.Equal(known.Addresses, x.Addresses) && slices.Equal(known.Via, x.Via) { // Private addresses are not unique.
				break
			}
			name = fmt.Sprintf("%s-%d", old, n)
		}
		if f.Clusters[name], err = copyLogin(x, filepath.Dir(from), filepath.Dir(path), "pki/"+name); err != nil {
			return err
		}
		if f.Current == "" {
			f.Current = name
		}
		fmt.Fprintf(s.Stdout, "Added %s. To use it: berth cluster use %[1]s\n", name)
		if len(x.Via) > 0 {
			fmt.Fprintf(s.Stdout, "Commands reach it by logging in to %s with your SSH keys.\n", destinations(x.Via))
		}
	}
	return f.Write(path)
}

// copyLogin copies the certificate and key of a context, whose paths are relative to from, to a
// directory below to. It returns the context with the new paths.
func copyLogin(x client.Context, from, to, dir string) (client.Context, error) {
	if err := os.MkdirAll(filepath.Join(to, dir), 0o700); err != nil {
		return x, err
	}
	keep := func(file, name string) (string, error) {
		if file == "" {
			return "", nil
		}
		if !filepath.IsAbs(file) {
			file = filepath.Join(from, file)
		}
		b, err := os.ReadFile(file)
		if err != nil {
			return "", err
		}
		return dir + "/" + name, durable.Replace(filepath.Join(to, dir, name), b)
	}
	together := x.Key == x.Cert // in one file, which can be renewed
	var err error
	if x.CA, err = keep(x.CA, "ca.crt"); err != nil {
		return x, err
	}
	if x.Cert, err = keep(x.Cert, "tls.pem"); err != nil {
		return x, err
	}
	if together {
		x.Key = x.Cert
		return x, nil
	}
	x.Key, err = keep(x.Key, "tls.key")
	return x, err
}
