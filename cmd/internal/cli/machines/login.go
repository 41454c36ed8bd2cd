package machines

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/access"
	"github.com/berthdev/berth/cmd/internal/machines/apply"
)

// mastersChanged keeps the login usable in case the apply stops later.
func (a *application) mastersChanged(ctx context.Context) {
	_ = a.updateLogin(ctx) // the end of the apply tries again, and reports a failure
}

// updateLogin points the user's logins for this cluster to its masters, and logs the user in if none is valid. A saved
// plan of an existing cluster creates no login, because a CI job has no use for a lasting administrator's certificate.
func (a *application) updateLogin(ctx context.Context) error {
	route, err := a.fleet.Route(ctx)
	if err != nil {
		return err
	}
	path := client.ConfigPath(a.s.Environ)
	isValid := func(login client.Config) bool {
		expired := login.Certificate != nil && time.Now().After(login.Certificate.Expires())
		return !expired && !a.fleet.Refuses(ctx, login)
	}
	name, err := reroute(path, route, a.result.Changed, isValid)
	if err != nil {
		return err
	}
	isSavedChange := a.saved != nil && a.config.ClusterID != ""
	switch {
	case name == "" && !isSavedChange:
		return a.logIn(ctx, path, route)
	case a.selectsCluster:
		return setCurrent(path, name)
	}
	return nil
}

// reroute updates the entries of a cluster in a client configuration, and returns the name of one with a valid login.
// The user has chosen the addresses of an entry without via, so it only gains addresses, and only after a change.
func reroute(path string, route apply.Route, changed bool, isValid func(client.Config) bool) (valid string, _ error) {
	file, err := client.ReadFile(path)
	if err != nil {
		return "", err
	}
	edited := false
	for _, name := range slices.Sorted(maps.Keys(file.Clusters)) {
		login, err := client.Load(name, onlyConfig(path))
		if err != nil || login.Authority != route.Pin {
			continue
		}
		if (valid == "" || name == file.Current) && isValid(login) {
			valid = name
		}
		before := file.Clusters[name]
		entry := before
		if len(entry.Via) > 0 {
			entry.Addresses, entry.Via = route.Addresses, route.Via
		} else if changed && !slices.ContainsFunc(route.Addresses, func(a string) bool { return slices.Contains(entry.Addresses, a) }) {
			entry.Addresses = slices.Concat(entry.Addresses, route.Addresses)
		}
		file.Clusters[name] = entry
		edited = edited || !slices.Equal(entry.Addresses, before.Addresses) || !slices.Equal(entry.Via, before.Via)
	}
	if edited {
		err = file.Write(path)
	}
	return valid, err
}

// logIn stores a new login under a name that no other entry has.
func (a *application) logIn(ctx context.Context, path string, route apply.Route) error {
	file, err := client.ReadFile(path)
	if err != nil {
		return err
	}
	joined, key, err := a.fleet.Login(ctx)
	if err != nil {
		return err
	}
	name := freeName(file)
	s := &cli.Session{Ctx: ctx, Stdout: io.Discard, Stderr: a.s.Stderr, Env: onlyConfig(path), Flags: &cli.Globals{Cluster: name}}
	if err := access.SaveLogin(s, route.Addresses, route.Via, joined, key); err != nil {
		return err
	}
	fmt.Fprintf(a.out, "Logged in as %s (%s) to the cluster %q.\n", joined.Name, joined.Role, name)
	currentPin, _ := client.Pin(file.Current, onlyConfig(path)) // an unreadable login stays the current one
	switch {
	case file.Current == "", currentPin == route.Pin:
		return nil
	case a.selectsCluster:
		fmt.Fprintf(a.out, "It is the current cluster now; --cluster %s selects the previous one.\n", file.Current)
		return nil
	}
	fmt.Fprintf(a.out, "The current cluster is still %s. To switch: berth cluster use %s\n", file.Current, name)
	return setCurrent(path, file.Current)
}

func freeName(file client.File) string {
	name := "berth"
	for n := 2; ; n++ {
		if _, taken := file.Clusters[name]; !taken {
			return name
		}
		name = fmt.Sprintf("berth-%d", n)
	}
}

func setCurrent(path, name string) error {
	file, err := client.ReadFile(path)
	if err != nil || file.Current == name {
		return err
	}
	file.Current = name
	return file.Write(path)
}

// onlyConfig returns an environment without the variables that select or override a cluster.
func onlyConfig(path string) func(string) string {
	return func(name string) string {
		if name == "BERTH_CONFIG" {
			return path
		}
		return ""
	}
}
