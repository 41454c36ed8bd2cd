package commands

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/pki"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// shop has a workload of each sort that a recovery treats differently.
const shop = `
secret "db" { data = { password = "correct horse" } }
job "migrate" {
  pod {
    container "c" { image = "app:once" }
  }
}
deployment "web" {
  replicas = 3
  pod {
    container "c" { image = "app:1" }
  }
}
stateful_set "db" {
  replicas = 2
  pod {
    container "c" {
      image = "app:1"
      env_from { secret = secret.db.name }
      mount "data" { path = "/data" }
    }
    volume "data" { size = "1Gi" }
  }
}
`

// startsPods checks that all nodes follow the current masters.
func (s *site) startsPods() {
	s.t.Helper()
	probe := s.stack("probe", `daemon_set "probe" {
  pod {
    container "c" { image = "app:1" }
  }
}`)
	s.must(probe("apply", "--auto-approve")...)
	for name := range s.nodes {
		s.has(strings.Join(s.running(), "\n"), "probe.* on "+name)
	}
}

// nodeOf returns the node that runs a pod.
func (s *site) nodeOf(pod string) string {
	s.t.Helper()
	for _, p := range s.running() {
		if f := strings.Fields(p); f[0] == pod {
			return f[2]
		}
	}
	s.t.Fatalf("%s is not among %q", pod, s.running())
	return ""
}

func TestTwoOfThreeMastersAreLost(t *testing.T) {
	s := newSite(t, 3, 2)
	stack := s.stack("shop", shop)
	s.must(stack("apply", "--auto-approve")...)
	s.soon(`shop-1 .*healthy`, "--address", s.api(2), "get", "revisions")
	pods, jobs := s.running(), s.jobPods()

	s.kill("m2")
	s.refused("cluster still has a leader", s.recovery("m2", 2)...)
	s.kill("m3")
	s.refused("in use", s.recovery("m1", 1)...)
	s.kill("m1")
	intact := s.unchanged("m1")
	s.has(s.must(s.recovery("m1", 1, "--dry-run")...), "Expected to return, with their pods: n1, n2", "db-0-data: stays on n", "Nothing was changed")
	s.refused("(?s)n3.*is not in the saved state", s.recovery("m1", 1, "--lost-nodes", "n3")...)
	s.refused("--master-data", "cluster", "recover", "--no-service", "--data", s.path("m1"))
	intact()

	s.has(s.must(s.recovery("m1", 1)...), "The previous files are in .*before-recovery-")
	s.start("m1", 1, "--bootstrap")
	s.soon("leader +alive", "master", "list")
	s.keeps(pods)
	s.must(stack("plan", "--detailed-exitcode")...)

	// The old majority returns, and then one of them alone.
	s.start("m2", 2, "--join", s.api(1))
	s.start("m3", 3)
	for _, old := range []string{"m2", "m3"} {
		s.has(s.fails(old), "no longer a member: the cluster was recovered without it", "Its data is unchanged")
	}
	intact = s.unchanged("m3/raft")
	s.start("m3", 3)
	s.has(s.fails("m3"), "no longer a member")
	intact()
	s.keeps(pods)

	// New masters have the same names and addresses, and can do without the survivor.
	s.join("m2.new", 2, 1)
	s.join("m3.new", 3, 1)
	s.kill("m1")
	s.soon("m[23] .*leader +alive", "master", "list")
	s.keeps(pods)
	s.startsPods()
	if now := s.jobPods(); now != jobs || jobs == 0 {
		t.Errorf("the job had %d pods before the recovery, and now has had %d", jobs, now)
	}
}

// The snapshot is older than what the nodes run, and they return late.
func TestNodesResynchronizeWithAnOlderState(t *testing.T) {
	s := newSite(t, 1, 3)
	stack := s.stack("shop", shop)
	s.must(stack("apply", "--auto-approve")...)
	s.must("snapshot", "save", s.path("old.snap"))

	s.addNode("n4")
	before := s.running()
	drained := s.nodeOf("db-0")
	s.must("delete", "pod", "db-1")
	s.must("node", "drain", drained, "--allow-outage")
	s.until("db-1 runs again", func() (string, bool) {
		now := s.running()
		return fmt.Sprint(now), slices.ContainsFunc(now, func(p string) bool { return strings.HasPrefix(p, "db-1 ") && !slices.Contains(before, p) })
	})
	s.must("node", "uncordon", drained)
	s.until("all pods run", func() (string, bool) { return fmt.Sprint(s.running()), len(s.running()) == len(before) })
	pods := s.running()
	s.must(s.stack("later", `deployment "later" {
  pod {
    container "c" { image = "app:1" }
  }
}`)("apply", "--auto-approve")...)
	jobs := s.jobPods()

	nodes := []string{"n1", "n2", "n3", "n4"}
	s.silence(true, nodes...)
	s.kill("m1")
	s.must(s.recovery("m9", 4, "--snapshot", s.path("old.snap"), "--keys", s.path("m1"))...)
	s.start("m9", 4, "--node-timeout", "1s")
	s.login("m9") // it must replace the address of m1

	// A new node shows when the others would have been lost.
	s.addNode("canary")
	s.silence(true, "canary")
	s.soon("canary +lost", "node", "list")
	s.must("node", "remove", "canary")
	delete(s.nodes, "canary")
	s.has(s.must("node", "list"), "n1 +not_ready", "n2 +not_ready", "n3 +not_ready")
	s.has(s.must("describe", "node/n1"), "has not reported since the cluster was recovered")
	s.kill("m9")
	s.start("m9", 4)

	s.silence(false, nodes...)
	s.keeps(pods)
	s.must(stack("plan", "--detailed-exitcode")...)

	// The old master is a majority by itself, and does not know where the new one is.
	s.start("m1", 1, "--bootstrap")
	s.kill("m9")
	s.until("n1 refuses the old master", func() (string, bool) {
		failure := s.nodes["n1"].lastFailure()
		return failure, strings.Contains(failure, "from before the cluster was restored or recovered")
	})
	s.start("m9", 4)
	s.keeps(pods)
	s.startsPods()
	if now := s.jobPods(); now != jobs {
		t.Errorf("the job had %d pods before the recovery, and now has had %d", jobs, now)
	}
}

func TestRecoveryRepeatsNoJob(t *testing.T) {
	s := newSite(t, 1, 2)
	job := func(name, node, image, more string) string {
		return fmt.Sprintf(`job %q {
  %s
  pod {
    constraint {
      attribute = "node"
      value     = %q
    }
    container "c" { image = %q }
  }
}
`, name, more, node, image)
	}
	s.must(s.stack("jobs", job("done", "n1", "app:once", "manual = true")+job("half", "n1", "app:once", "manual = true\nreplicas = 2\nparallel = 1")+
		job("lost", "n2", "app:1", "manual = true\nretries = 3"))("apply", "--auto-approve")...)

	// The state has the runs as active, and a revision that has yet to start its job.
	s.silence(true, "n1", "n2")
	for _, name := range []string{"done", "half", "lost"} {
		s.must("job", "run", name, "--detach")
	}
	s.must(s.stack("release", `deployment "web" {
  pod {
    container "c" { image = "app:1" }
  }
}
`+job("after", "n1", "app:once", "depends_on = [deployment.web]"))("apply", "--auto-approve", "--detach")...)
	s.until("the nodes have a pod of each run", func() (string, bool) { return fmt.Sprint(s.jobPods()), s.jobPods() == 3 })
	s.kill("m1")

	s.has(s.must(s.recovery("m1", 1, "--lost-nodes", "n2")...), "done: a run was active", "fail if they have to start a job: release-1")
	s.start("m1", 1)
	s.silence(false, "n1")
	s.soon(`done .*succeeded`, "get", "jobs")
	s.soon(`half .*failed`, "get", "jobs")
	s.soon(`lost .*failed`, "get", "jobs")
	s.soon(`release-1 .*(failed|reverted)`, "get", "revisions")
	s.has(s.must("why", "job/half"), "may have run before the cluster was recovered")
	if pods := s.must("get", "pods"); s.jobPods() != 3 || regexp.MustCompile(`after-|half-1-1|lost-1-0-2`).MatchString(pods) {
		t.Errorf("the nodes have had %d pods of jobs, not 3:\n%s", s.jobPods(), pods)
	}
	s.must("job", "run", "half")
}

func TestRecoveryShowsAndRepeatsRevocations(t *testing.T) {
	s := newSite(t, 1, 0)
	as := func(name string, args ...string) []string {
		return append([]string{"--config", s.path(name, "config"), "--address", s.api(1)}, args...)
	}
	admit := func(name string) { s.must(as(name, "login", "--token", s.token("--role", "admin", "--name", name))...) }
	admit("kim")
	admit("ann")
	token, _, _ := strings.Cut(s.token("--role", "node"), ".")
	s.must("snapshot", "save", s.path("old.snap"))
	s.must("cert", "revoke", "kim")
	admit("lee")
	admitted := time.Now()
	s.until("the second of lee's certificate is over", func() (string, bool) { return "", time.Now().Unix() > admitted.Unix() })
	s.kill("m1")

	from := []string{"--snapshot", s.path("old.snap"), "--dry-run"}
	s.has(s.must(s.recovery("m1", 1, from...)...), "Revocations since .* are missing", "Certificates of .*ann, kim\n", "Token "+token, "--revoke unknown")
	s.has(s.must(s.recovery("m1", 1, append(from, "--revoke", "all")...)...), "Revoked: .*ann, kim, "+token)
	s.refused(`Did you mean "kim"`, s.recovery("m1", 1, append(from, "--revoke", "kin")...)...)

	s.must(s.recovery("m1", 1, "--snapshot", s.path("old.snap"), "--revoke", "kim,unknown,"+token)...)
	s.start("m1", 1)
	s.login("m1")
	if list := s.must(as("ann", "token", "list")...); strings.Contains(list, token) {
		t.Errorf("the token is still there:\n%s", list)
	}
	s.refused("certificate of kim was revoked", as("kim", "node", "list")...)
	s.refused("certificate of lee was revoked when the cluster was recovered", as("lee", "node", "list")...)
}

func TestRecoveryFromABackup(t *testing.T) {
	restictest.Require(t)
	s := newSite(t, 1, 3)
	const passphrase = "a long passphrase"
	store := s.path("store")
	restictest.InitStore(t, store, passphrase)
	s.check(os.WriteFile(s.path("passphrase"), []byte("\ufeff"+passphrase+"\r\n"), 0o600))
	from := func(store string, flags ...string) []string {
		return s.recovery("m1.new", 1, append([]string{"--from", store, "--passphrase-file", s.path("passphrase")}, flags...)...)
	}
	s.refused("has no backup of a cluster's state", from(store)...)

	stack := s.stack("shop", shop+fmt.Sprintf(`
secret "backup" { data = { passphrase = %q } }
backup "all" {
  cluster = true
  volumes = ["db-0-data"]
  secret  = secret.backup.name
  directory { path = %q }
}`, passphrase, store))
	s.must(stack("apply", "--auto-approve")...)
	s.must("backup", "run", "all")
	s.must("wait", "stateful_set/db")
	saved, unsaved := s.nodeOf("db-0"), s.nodeOf("db-1")
	if saved == unsaved {
		t.Fatalf("both members are on %s", saved)
	}
	volume := func() (x object.PersistentVolume) {
		var list struct{ Items []object.PersistentVolume }
		s.check(json.Unmarshal([]byte(s.must("get", "volume", "db-0-data", "--json")), &list))
		return list.Items[0]
	}
	was := volume()
	s.refused("cluster still has a leader", from(store)...)
	s.kill("m1")

	// Nothing that goes wrong changes the store, or leaves a master behind.
	intact := s.unchanged("store")
	s.env["BERTH_BACKUP_PASSPHRASE"], s.env["AWS_ACCESS_KEY_ID"], s.env["AWS_SECRET_ACCESS_KEY"] = "another passphrase", "id", "key"
	s.refused("passphrase does not open", s.recovery("m1.new", 1, "--from", store)...)
	s.refused("as it was at the last successful run", s.recovery("m1.new", 1, "--from", store)...)
	s.refused("without the prefix s3:", from("http://"+s.api(9)+"/backups")...)
	s.refused("cannot be reached", from("s3:http://"+s.api(9)+"/backups")...)
	s.refused("There is no backup of a cluster's state at", from(s.path("unmounted"))...)
	s.refused("does not identify one backup", from(store, "--backup", "x")...)
	s.check(os.CopyFS(s.path("damaged"), os.DirFS(store)))
	packs, _ := filepath.Glob(s.path("damaged", "cluster", "data", "*", "*"))
	for _, pack := range packs {
		b, err := os.ReadFile(pack)
		s.check(err)
		slices.Reverse(b)
		s.check(os.WriteFile(pack, b, 0o600))
	}
	s.refused("is damaged", from(s.path("damaged"))...)
	intact()
	if _, err := os.Stat(s.path("m1.new")); err == nil {
		t.Fatal("a failed recovery has created the data directory")
	}

	s.has(s.must(from(store, "--lost-nodes", saved+","+unsaved)...), "db-0-data: is restored before its pods start\\s+Source: +backup",
		"db-1-data: was on "+unsaved+", and it has no backup; .*berth node remove "+unsaved+" --off --destroy-data")
	lost := map[string]*siteNode{saved: s.nodes[saved], unsaved: s.nodes[unsaved]}
	delete(s.nodes, saved)
	delete(s.nodes, unsaved)
	jobs := s.jobPods()
	s.start("m1.new", 1)
	s.login("m1.new")

	// The lost nodes have been running all along, with old copies of the volumes.
	for name, n := range lost {
		s.until(name+" is refused", func() (string, bool) {
			return n.lastFailure(), strings.Contains(n.lastFailure(), "was removed from the cluster")
		})
	}
	for survivor := range s.nodes { // the saved state still has a ready db-0 on a lost node
		s.soon(`db-0 +1/1 .* `+survivor+` `, "get", "pods")
	}
	if now := volume(); now.Spec.Node != s.nodeOf("db-0") || now.Spec.Source.ID == was.Spec.Source.ID || now.Refilling() || now.Status.Data.Used != was.Status.Backup.Size {
		t.Errorf("the volume does not have its backup: %+v", now)
	}
	if strings.Contains(fmt.Sprint(s.running()), "db-1 ") {
		t.Errorf("db-1 has started without its data: %q", s.running())
	}
	s.must("node", "remove", unsaved, "--off", "--destroy-data")
	s.must("wait", "stateful_set/db")
	s.must("wait", "deployment/web")
	s.must(stack("plan", "--detailed-exitcode")...)
	if now := s.jobPods(); now != jobs {
		t.Errorf("the job has run again on the survivor: %d pods, not %d", now, jobs)
	}

	s.must("backup", "run", "all")
	copies, err := restic.Repository{Access: restic.Cluster(store, passphrase)}.List(t.Context())
	if err != nil || len(copies) != 2 {
		t.Errorf("the store has the states %v, %v; want one of each master", copies, err)
	}
}

func TestRecoveryRefusesUnusableSnapshots(t *testing.T) {
	s := newSite(t, 1, 0)
	s.copyKeys("m1", "early")
	var scheduled []string
	s.until("the master has saved a snapshot", func() (string, bool) {
		scheduled, _ = filepath.Glob(s.path("m1", "snapshots", "*.snap"))
		return "", len(scheduled) > 0
	})
	s.kill("m1")
	keys, err := seal.Open(s.path("m1", "keys"))
	s.check(err)
	id, err := keys.Prepare()
	s.check(err)
	s.check(keys.Promote(id))

	// The only master recovers from its own snapshot when its log is damaged.
	s.check(os.WriteFile(s.path("m1", "raft", "raft.db"), bytes.Repeat([]byte("x"), 1<<16), 0o600))
	s.refused("Raft log", s.recovery("m1", 1)...)
	s.must(s.recovery("m1", 1, "--snapshot", scheduled[0])...)
	s.start("m1", 1)
	s.soon("leader +alive", "master", "list")
	s.must(s.stack("shop", `secret "db" { data = { password = "correct horse" } }`)("apply", "--auto-approve")...)
	s.must("snapshot", "save", s.path("good.snap"))
	s.kill("m1")

	good, err := os.ReadFile(s.path("good.snap"))
	s.check(err)
	newer := slices.Clone(good[:len(good)-sha256.Size])
	newer[len(bytes.Join(bytes.SplitN(newer, []byte("\n"), 3)[:2], nil))+2] = byte(object.Format + 1) // it follows two lines
	sum := sha256.Sum256(newer)
	s.check(os.WriteFile(s.path("newer.snap"), append(newer, sum[:]...), 0o600))
	s.check(os.WriteFile(s.path("short.snap"), good[:len(good)-1], 0o600))
	_, err = seal.Generate(s.path("m2", "keys"))
	s.check(err)
	ca, err := pki.NewCA("other")
	s.check(err)
	s.check(pki.Files{Dir: s.path("m2", "pki")}.SaveCA(ca))

	own, other := s.unchanged("m1"), s.unchanged("m2")
	from := func(data, file, keys string) []string {
		return s.recovery(data, 1, "--snapshot", s.path(file), "--keys", s.path(keys))
	}
	s.refused(fmt.Sprintf("format %d", object.Format+1), from("m1", "newer.snap", "m1")...)
	s.refused("damaged or cut short", from("m1", "short.snap", "m1")...)
	s.refused("Cannot read the cluster's keys", from("m1", "good.snap", "home")...)
	s.refused("but the keys in .* are of cluster", from("m1", "good.snap", "m2")...)
	s.refused("has the data of cluster", from("m2", "good.snap", "m1")...)
	s.refused("cannot decrypt the secrets.*secret/default/db", from("m1", "good.snap", "early")...)
	own()
	other()

	s.check(os.Rename(s.path("early"), s.path("m3")))
	s.start("m3", 3, "--bootstrap")
	s.login("m3")
	s.refused("cannot decrypt the secrets.*secret/default/db", "snapshot", "restore", "--auto-approve", s.path("good.snap"))
}

// A master that is started with the keys of a cluster has no state until a snapshot is restored.
func TestNodesIgnoreAnEmptyMasterWithTheirKeys(t *testing.T) {
	s := newSite(t, 1, 2)
	s.must(s.stack("shop", shop)("apply", "--auto-approve")...)
	s.must("snapshot", "save", s.path("old.snap"))
	pods := s.running()
	s.kill("m1")
	s.copyKeys("m1", "m1.new")
	s.start("m1.new", 1, "--bootstrap")
	s.login("m1.new")
	for name, n := range s.nodes {
		s.until(name+" has reached the empty master", func() (string, bool) {
			return n.lastFailure(), strings.Contains(n.lastFailure(), "does not have its state yet")
		})
	}
	s.must("snapshot", "restore", "--auto-approve", s.path("old.snap"))
	s.keeps(pods)
	s.startsPods()
}

func TestMastersChangeTheirAddresses(t *testing.T) {
	s := newSite(t, 1, 1)
	stack := s.stack("shop", shop)
	s.must(stack("apply", "--auto-approve")...)
	pods := s.running()
	at := func(hosts ...int) {
		t.Helper()
		pattern := ""
		for i, host := range hosts {
			pattern += fmt.Sprintf(`m%d +%s +%s +\w+ +alive.*\n`, i+1, regexp.QuoteMeta(s.api(host)), regexp.QuoteMeta(s.address(host, s.port+1)))
		}
		s.soon(pattern, "master", "list")
		for _, host := range hosts { // a follower has to reach the leader
			s.must("--address", s.api(host), "token", "create", "--role", "node")
		}
		s.keeps(pods)
	}

	s.kill("m1")
	s.start("m1", 4, "--bootstrap")
	s.refused("address", "cluster", "set-address", "https://m1:port/v1")
	s.must("cluster", "set-address", s.api(4))
	at(4)
	s.join("m2", 2, 4)
	s.join("m3", 3, 4)

	for _, hosts := range [][]int{{1, 5, 6}, {5, 6, 1}} { // to new addresses, then to those of each other
		s.kill("m1", "m2", "m3")
		for i, host := range hosts {
			s.start(fmt.Sprintf("m%d", i+1), host, "--join", s.api(hosts...))
		}
		s.must("cluster", "set-address", s.api(hosts...))
		at(hosts...)
	}

	s.kill("m1")
	s.start("m1", 7, "--bootstrap")
	at(7, 6, 1)
	s.startsPods()
}

func TestANodeJoinsAgainWithANewToken(t *testing.T) {
	s := newSite(t, 1, 1)
	s.silence(true, "n1")
	config := s.nodes["n1"].config
	files := pki.Files{Dir: s.path("n1", "pki")}
	accepted := func() error {
		_, masters, err := config.Connect(t.Context())
		if err != nil {
			return err
		}
		defer masters.Close()
		_, err = masters.Report(t.Context(), object.Report{Node: "n1"})
		return err
	}

	ca, err := pki.Files{Dir: s.path("m1", "pki")}.CA()
	s.check(err)
	key, csr, err := pki.NewRequest("n1")
	s.check(err)
	request, err := pki.ParseRequest(csr)
	s.check(err)
	expired, err := ca.IssueLogin(request, "n1", pki.RoleNode, "", -time.Minute)
	s.check(err)
	s.check(files.SaveIdentity(expired, key))
	config.JoinToken = s.token("--role", "node", "--name", "n1", "--uses", "2")
	s.check(accepted())

	// A token that was among its flags does not undo the removal, even if an earlier release has not recorded it.
	s.check(os.Remove(filepath.Join(files.Dir, "token-id")))
	s.check(accepted())
	s.must("node", "remove", "n1", "--force")
	s.has(fmt.Sprint(accepted()), "was removed from the cluster")

	s.start("other", 2, "--bootstrap")
	s.env["HOME"] = s.path("other-home")
	s.login("other")
	config.Join, config.JoinToken = []string{s.api(2)}, s.token("--role", "node")
	intact := s.unchanged("n1/pki")
	s.has(fmt.Sprint(accepted()), "a node of another cluster")
	intact()
}

func TestRecoveryAcrossRotations(t *testing.T) {
	s := newSite(t, 1, 2)
	stack := s.stack("shop", shop)
	s.must(stack("apply", "--auto-approve")...)
	pods := s.running()
	s.must("snapshot", "save", s.path("early.snap"))
	s.copyKeys("m1", "early")

	// The rotation waits for n2 when the master fails.
	s.silence(true, "n2")
	s.refused("old CA is not retired yet", "cert", "rotate-ca", "--auto-approve", "--timeout", "1s")
	s.must("keyring", "rotate", "--keep-old-keys")
	s.must("snapshot", "save", s.path("middle.snap"))
	s.kill("m1")
	s.must(s.recovery("m1.new", 1, "--snapshot", s.path("middle.snap"), "--keys", s.path("m1"))...)
	s.start("m1.new", 1)
	s.silence(false, "n2")
	s.keeps(pods)
	s.has(s.must("cert", "rotate-ca", "--auto-approve", "--force"), "will be continued", "The CA is rotated")
	s.must("keyring", "rotate", "--auto-approve")
	s.keeps(pods)
	s.must(stack("plan", "--detailed-exitcode")...)
	s.startsPods()

	// A state from before the rotation has only the retired CA, so its nodes have to join again.
	s.refused("cluster still has a leader", s.recovery("m1.early", 2, "--snapshot", s.path("early.snap"), "--keys", s.path("early"))...)
	s.kill("m1.new")
	s.must(s.recovery("m1.early", 1, "--snapshot", s.path("early.snap"), "--keys", s.path("early"))...)
	s.start("m1.early", 1)
	s.login("m1.early")
	config := s.nodes["n1"].config
	config.Join, config.JoinToken = []string{s.api(1)}, s.token("--role", "node", "--name", "n1")
	_, masters, err := config.Connect(t.Context())
	s.check(err)
	defer masters.Close()
	_, err = masters.Report(t.Context(), object.Report{Node: "n1"})
	s.check(err)
}
