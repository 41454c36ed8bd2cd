package machine

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// forgetLogins deletes the logins that create and join give to root and to the user of sudo.
func (l *leaving) forgetLogins() error {
	if l.cluster == "" {
		return nil
	}
	if err := deleteLogins(client.ConfigPath(rootSession(l.s).Environ), l.cluster); err != nil {
		return fmt.Errorf("cannot delete root's login: %w", err)
	}
	person, err := sudoUser(l.s)
	if person != nil {
		_, err = runAs(l.s.Ctx, person, nil, nil, "cluster", "forget", l.cluster)
	}
	if err != nil {
		fmt.Fprintf(l.s.Stderr, "Warning: cannot delete the login of %s: %v\n", l.s.Env("SUDO_USER"), err)
	}
	return nil
}

// Run deletes the user's logins to the cluster.
func (c *ClusterForgetCmd) Run(s *cli.Session) error {
	return deleteLogins(client.ConfigPath(s.Environ), c.ID)
}

// deleteLogins removes what berth login has stored for a cluster. Credentials that the user has put elsewhere stay.
func deleteLogins(config, cluster string) error {
	file, err := client.ReadFile(config)
	if err != nil {
		return err
	}
	for name, x := range file.Clusters {
		if !strings.HasPrefix(filepath.Clean(x.Cert), "pki/login-") {
			continue
		}
		key := filepath.Join(filepath.Dir(config), x.Cert)
		root := filepath.Join(filepath.Dir(key), "ca.crt")
		if ca, err := os.ReadFile(root); err != nil || clusterOfCA(ca) != cluster {
			continue
		}
		if err := os.RemoveAll(key); err != nil {
			return err
		}
		delete(file.Clusters, name)
		if file.Current == name {
			file.Current = ""
		}
		if err := file.Write(config); err != nil {
			return err
		}
		if err := os.Remove(root); err != nil {
			return err
		}
	}
	return nil
}
