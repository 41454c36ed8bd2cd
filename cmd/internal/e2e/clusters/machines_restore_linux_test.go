package clusters

import (
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

const shopPassphrase = "correct horse battery"

const shopBackup = `
secret "backup" {
  data = { passphrase = %q, access_key_id = %q, secret_access_key = %q }
}

backup "nightly" {
  cluster = true
  images  = true
  volumes = ["*"]
  secret  = secret.backup.name

  s3 {
    endpoint = "http://%s:9000"
    bucket   = %q
  }
}
`

// replaceDatabaseServer reinstalls the machine of the database. Its replacement needs a backup that can be read.
func (s *sshSite) replaceDatabaseServer() {
	var denied atomic.Bool
	s.berth(initArguments(s.Machines...) + " --with postgresql")
	s.addBackup(&denied)
	s.deployWithDatabase()
	s.sql("INSERT INTO items SELECT generate_series(1, 1000)")
	s.berth("backup run nightly")

	var pods struct{ Items []object.Pod }
	s.query("get pod postgresql-0", &pods)
	server := s.Machines[slices.IndexFunc(s.Machines, func(m *lab.Machine) bool { return m.Name == pods.Items[0].Spec.Node })]
	server.Reinstall()
	s.workstation.Await("berth get nodes | grep -E '^" + server.Name + " .*lost'")

	replace := applyMachines + "--replace " + server.Name
	denied.Store(true)
	s.unchangedBy(printFiles, []*lab.Machine{server}, func() { s.refused(s.start(replace), "may have the only copy") })
	denied.Store(false)
	s.t.Log(s.berth(replace))
	s.berth("wait stateful_set/postgresql --timeout 5m")
	s.contains(s.sql("SELECT count(*) FROM items"), "1000")
	s.checkMembers("n1 n2 n3", "n1 n2 n3")
}

// addBackup declares a backup to an S3 store outside the cluster, which refuses all requests while denied is set.
func (s *sshSite) addBackup(denied *atomic.Bool) *restictest.S3 {
	store := restictest.StartS3(s.t, "127.0.0.1:0")
	s.Serve(9000, nil, proxyToStore(s.t, store, denied))
	s.workstation.WriteFile("shop/backup.hcl", fmt.Sprintf(shopBackup, shopPassphrase, store.AccessKeyID, store.SecretAccessKey, lab.InternetAddress, store.Bucket))
	return store
}
