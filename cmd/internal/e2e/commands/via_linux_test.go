package commands

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/openssh/sshtest"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

func TestLoginViaSSH(t *testing.T) {
	open, strict := sshtest.Start(t), sshtest.Start(t, "AllowTcpForwarding no")
	cluster := clustertest.Start(t, clustertest.Options{Masters: 1})
	dir := t.TempDir()
	cluster.WriteIdentity(dir, "admin", object.RoleAdmin)
	admin := filepath.Join(dir, "config")
	client.File{Current: "c", Clusters: map[string]client.Context{"c": {Addresses: cluster.Addresses(), CA: "ca.crt", Cert: "tls.pem"}}}.Write(admin)
	env := e2e.Env{"BERTH_CONFIG": filepath.Join(t.TempDir(), "config"), "BERTH_SSH_CONFIG": open.Config}
	expect := func(want string, args ...string) string {
		t.Helper()
		result := e2e.Run(t.Context(), env, args...)
		if !strings.Contains(result.Output(), want) {
			t.Fatalf("berth %v printed %q, want %q", args, result.Output(), want)
		}
		return strings.TrimSpace(result.Stdout)
	}

	token := expect(".", "--config", admin, "token", "create", "--name", "kim")
	expect("Logged in as kim", "--address", cluster.Addresses()[0], "--token", token, "login", "--via", "tunnel@"+open.Addr)
	expect("via tunnel@"+open.Addr, "cluster", "list")
	expect("kim", "auth", "whoami")
	if logins := open.Accepted.Load(); logins != 1 {
		t.Errorf("%d SSH logins, want 1", logins)
	}

	expect("through SSH", "cluster", "set-via", "tunnel@"+strict.Addr+" "+strict.Key)
	expect("does not allow TCP forwarding", "auth", "whoami")
	env["BERTH_VIA"] = "tunnel@" + open.Addr + " " + strict.Key
	expect("differs from the pinned key", "auth", "whoami")
	env["BERTH_VIA"] = "none"
	expect("kim", "auth", "whoami")

	os.WriteFile(admin, []byte(`{"clusters": {"c": {"addresses": ["127.0.0.1"]}}}`), 0o600)
	os.WriteFile(admin+".via", []byte(`{"c": ["-v"]}`), 0o600)
	expect("is not an SSH destination", "cluster", "add", admin)
}
