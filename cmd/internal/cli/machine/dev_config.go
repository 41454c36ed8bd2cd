//go:build linux || darwin

package machine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// context returns the administrator's client context for the cluster.
func (u *devUp) context() client.Context {
	admin := filepath.Join(u.cluster.DataDir(u.leadingMaster()), "admin")
	return client.Context{Addresses: strings.Split(u.addresses(), ","),
		CA: filepath.Join(admin, "ca.crt"), Cert: filepath.Join(admin, "tls.pem"), Key: filepath.Join(admin, "tls.pem")}
}

// configure writes the client configuration in the cluster's directory, and returns its path.
func (u *devUp) configure() (string, error) {
	path := filepath.Join(u.cluster.Dir, "config")
	name := u.cluster.File.Name
	return path, client.File{Current: name, Clusters: map[string]client.Context{name: u.context()}}.Write(path)
}

// publish adds the cluster to the client configurations of this user and of the one who ran sudo.
func (u *devUp) publish() error {
	x := u.context()
	if err := addDevCluster(u.s, u.cluster.File.Name, u.cluster.Dir, x); err != nil || u.cluster.File.Simulated {
		return err
	}
	ca, caErr := os.ReadFile(x.CA)
	identity, err := os.ReadFile(x.Cert)
	if err := errors.Join(caErr, err); err != nil {
		return err
	}
	shareWithSudoUser(u.s, devLogin{Name: u.cluster.File.Name, Addresses: x.Addresses, CA: ca, Identity: identity})
	return nil
}

// devLogin is what another user needs for a development cluster. Without addresses, the cluster was deleted.
type devLogin struct {
	Name         string
	Addresses    []string
	CA, Identity []byte
}

// shareWithSudoUser runs berth dev share as the user who ran sudo. Root can use the cluster even if that fails.
func shareWithSudoUser(s *cli.Session, login devLogin) {
	person, err := sudoUser(s)
	if person != nil && !strings.HasPrefix(client.ConfigPath(s.Environ), person.HomeDir+"/") { // sudo may have kept HOME
		input, _ := json.Marshal(login) // it has only strings and bytes
		var out string
		out, err = runAs(s.Ctx, person, input, nil, "dev", "share")
		fmt.Fprint(s.Stdout, out)
	}
	if err != nil {
		fmt.Fprintf(s.Stderr, "Warning: cannot update the client configuration of %s, so run the other commands with sudo, too: %v\n", s.Env("SUDO_USER"), err)
	}
}

// Run adds the cluster on standard input to the client configuration, or removes it.
func (DevShareCmd) Run(s *cli.Session) error {
	var login devLogin
	if err := json.NewDecoder(s.Stdin).Decode(&login); err != nil {
		return err
	}
	path := client.ConfigPath(s.Environ)
	dir := filepath.Join(filepath.Dir(path), cli.SharedDevPrefix+login.Name)
	if len(login.Addresses) == 0 {
		return errors.Join(forget(path, dir), os.RemoveAll(dir))
	}
	x := client.Context{Addresses: login.Addresses, CA: filepath.Join(dir, "ca.crt"), Cert: filepath.Join(dir, "tls.pem")}
	if err := cmp.Or(os.MkdirAll(dir, 0o700), os.WriteFile(x.CA, login.CA, 0o600), os.WriteFile(x.Cert, login.Identity, 0o600)); err != nil {
		return err
	}
	return addDevCluster(s, login.Name, dir, x)
}

// addDevCluster adds a cluster whose certificates are in a directory to the client configuration, and makes it the
// current one unless there is one. Another cluster with the same name is kept.
func addDevCluster(s *cli.Session, usual, dir string, cluster client.Context) error {
	path := client.ConfigPath(s.Environ)
	f, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	name := usual
	for n := 2; ; n++ {
		if x, taken := f.Clusters[name]; !taken || below(x, dir) {
			break
		}
		name = fmt.Sprintf("%s-%d", usual, n)
	}
	f.Clusters[name] = cluster
	if _, ok := f.Clusters[f.Current]; !ok {
		f.Current = name
	}
	if f.Current != name {
		fmt.Fprintf(s.Stdout, "The current cluster of %s stays %s. To use this one: berth cluster use %s, or for one shell: export BERTH_CLUSTER=%[3]s\n", path, f.Current, name)
	}
	return f.Write(path)
}

// below reports whether a context belongs to a development cluster: its certificates are in the
// cluster's directory.
func below(x client.Context, dir string) bool { return strings.HasPrefix(x.CA, dir+"/") }

// forget removes a deleted cluster from the client configuration.
func forget(path, dir string) error {
	f, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	before := len(f.Clusters)
	maps.DeleteFunc(f.Clusters, func(name string, x client.Context) bool {
		if below(x, dir) {
			_ = os.Remove(filepath.Join(filepath.Dir(path), "masters-"+name+".json")) // clients may have stored the masters that they met
		}
		return below(x, dir)
	})
	if len(f.Clusters) == before {
		return nil
	}
	if _, ok := f.Clusters[f.Current]; !ok {
		f.Current = ""
	}
	if len(f.Clusters) == 0 {
		return os.Remove(path)
	}
	return f.Write(path)
}
