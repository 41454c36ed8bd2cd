package scripts

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/seal"
	"github.com/berthdev/berth/cmd/internal/daemon/backupstore"
	"github.com/berthdev/berth/cmd/internal/daemon/restic"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// TestBackups runs testdata/backups/*.txtar with the real restic. Besides some commands of TestScripts:
//
//	ports NAME…                  set variables to free addresses on loopback
//	s3                           start an S3 server with the bucket $WORK/s3/backups, at $BERTH_VAR_endpoint
//	store DIR PASSPHRASE         create the repositories of a store, with keys that open quickly
//	save STORE PASSPHRASE VOLUME FILES
//	                             save a directory as a node saves the volume NAMESPACE/NAME
//	cluster [NODES TIMEOUT]      start a master with simulated nodes, by default one that is never lost
func TestBackups(t *testing.T) { runBackupScripts(t, "testdata/backups/*.txtar") }

// TestPassphraseDrill changes the passphrase of a store. It is slow because restic creates real keys.
//
//tier:drill 50s
func TestPassphraseDrill(t *testing.T) { runBackupScripts(t, "testdata/drills/passphrase.txtar") }

func runBackupScripts(t *testing.T, pattern string) {
	if testing.Short() {
		t.Skip("-short runs only the basic scripts")
	}
	restictest.Require(t)
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatal("there are no scripts", err)
	}
	for _, file := range files {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txtar"), func(t *testing.T) {
			if script, _ := os.ReadFile(file); strings.Contains(string(script), "\ns3\n") {
				restictest.RequireS3(t) // a verb cannot skip the test
			}
			t.Parallel()
			w := &scriptWorld{t: t}
			testscript.Run(t, testscript.Params{
				Files: []string{file},
				Setup: func(e *testscript.Env) error {
					e.Setenv("HOME", filepath.Join(e.WorkDir, "home"))
					e.Setenv("BERTH_PIN_IMAGES", "cluster")
					return nil
				},
				Cmds: map[string]func(*testscript.TestScript, bool, []string){
					"as": w.as, "code": exitsWith, "soon": soon, "json": jsonMember, "lose": w.lose, "hold": w.hold, "sub": substitute, "capture": capture,
					"ports": freePorts, "s3": w.serveS3, "store": w.initStore, "save": w.saveVolume, "cluster": w.clusterWithStores,
				},
			})
		})
	}
}

func freePorts(ts *testscript.TestScript, _ bool, names []string) {
	for _, name := range names {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		ts.Check(err)
		defer l.Close()
		ts.Setenv(name, l.Addr().String())
	}
}

func (w *scriptWorld) serveS3(ts *testscript.TestScript, _ bool, _ []string) {
	s3 := restictest.ServeS3(w.t, "127.0.0.1:0", ts.MkAbs("s3"))
	ts.Defer(s3.Stop)
	ts.Setenv("BERTH_VAR_endpoint", s3.Endpoint)
}

func (w *scriptWorld) initStore(ts *testscript.TestScript, _ bool, args []string) {
	restictest.InitStore(w.t, ts.MkAbs(args[0]), args[1])
}

func (w *scriptWorld) saveVolume(ts *testscript.TestScript, _ bool, args []string) {
	r := restic.Repository{Access: restic.Volumes(args[0], args[1])}
	r.Access.AccessKeyID, r.Access.SecretAccessKey = ts.Getenv("AWS_ACCESS_KEY_ID"), ts.Getenv("AWS_SECRET_ACCESS_KEY")
	if w.c != nil {
		status, err := w.c.Client().Status(w.t.Context())
		ts.Check(err)
		r.Access.Cluster = status.Cluster
	} else { // the script has started a master with this data directory
		keys, err := seal.Open(ts.MkAbs("master/keys"))
		ts.Check(err)
		r.Access.Cluster = keys.Cluster()
	}
	namespace, name, _ := strings.Cut(args[2], "/")
	_, err := r.Save(w.t.Context(), ts.MkAbs(args[3]), restic.SaveOptions{Volume: object.Ref{Kind: object.KindVolume, Namespace: namespace, Name: name}})
	ts.Check(err)
}

func (w *scriptWorld) clusterWithStores(ts *testscript.TestScript, _ bool, args []string) {
	o := clustertest.Options{Masters: 1, Nodes: 1, Backups: backupstore.New(w.t.TempDir()), ElectionTimeout: consensus.DefaultElectionTimeout}
	if len(args) == 2 {
		var badNodes, badTimeout error
		o.Nodes, badNodes = strconv.Atoi(args[0])
		o.NodeTimeout, badTimeout = time.ParseDuration(args[1])
		ts.Check(errors.Join(badNodes, badTimeout))
	}
	w.c = clustertest.Start(w.t, o)
	w.as(ts, false, []string{"config", "admin"})
}

// hold keeps the volume tasks of a node from finishing, until the script negates it.
func (w *scriptWorld) hold(_ *testscript.TestScript, neg bool, args []string) {
	w.c.Node(args[0]).HoldVolumes(!neg)
}
