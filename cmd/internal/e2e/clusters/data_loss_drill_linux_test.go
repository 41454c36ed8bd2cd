package clusters

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

const drillPassphrase = "seven brown owls"

// drillBackups has two stores. Only the nightly one has the state, so that a recovery has to find the other's backups.
const drillBackups = `
berth {
  stack     = "backups"
  namespace = "ops"
}
variable "stores" {}
namespace "ops" {}
secret "backup" { data = { passphrase = "` + drillPassphrase + `" } }
backup "store" {
  for_each = toset(["nightly", "hourly"])
  name     = each.key
  cluster  = each.key == "nightly"
  volumes  = ["*/*"]
  secret   = secret.backup.name
  max_stop = "5m"
  directory { path = "${var.stores}/${each.key}" }
}
`

// TestDataLossDrill runs three configurations of PostgreSQL while a client writes. After backups, moves, renames and
// failovers in a random order, it loses machines and follows docs/recovery.md. Each confirmed row that is still on
// a disk or in a store must then be in all members. DRILL_SEED repeats the steps of an earlier run.
//
//tier:drill 31m
func TestDataLossDrill(t *testing.T) {
	restictest.Require(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("DRILL_SEED"), fmt.Sprint(rand.Uint32())), 10, 64)
	if err != nil {
		t.Fatal(err)
	}
	for i, example := range lossExamples {
		for j, loss := range []string{"node", "masters", "both", "all"} {
			t.Run(example.name+"/"+loss, func(t *testing.T) {
				shareMachine(t)
				number := 4*i + j
				steps := drillSteps(rand.New(rand.NewPCG(seed, uint64(number))), example.members)
				t.Logf("DRILL_SEED=%d: %s", seed, strings.Join(steps, ", "))
				d := startLossDrill(t, example, number)
				for _, step := range steps {
					t.Log("step:", step)
					d.do(step)
					d.checkRows()
				}
				t.Log("loss:", loss)
				d.lose(loss)
				d.checkRows()
				d.apply() // the state may be from before the rename
				d.checkRows()
				d.checkEqual()
			})
		}
	}
}

// drillSteps draws what happens before the loss. The state is saved early, so that it misses most of it. A single
// member is saved before anything else, because no row would survive its replacement.
func drillSteps(r *rand.Rand, members int) []string {
	steps := []string{"hourly", "move", "rename", "failover", "replace"}
	r.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
	return slices.Insert(steps[:2+r.IntN(3)], r.IntN(members), "nightly")
}

// lossDrill is a cluster that runs one of the examples.
type lossDrill struct {
	*realCluster
	example lossExample
	config  string // the directory with a copy of the example
	stores  string
	master  string   // its address
	gone    []string // the nodes that are lost
	unsaved []string // those that were already lost when the state was saved
	renewed []string // the nodes that blank machines have replaced since then
	client  *rowWriter

	survived []string // the confirmed rows that a loss has left on a disk or in a store
	lastLoss int      // the number of rows that were confirmed before the last loss
}

var drillNodes = []string{"n1", "n2", "n3"}

func startLossDrill(t *testing.T, example lossExample, number int) *lossDrill {
	subnet := fmt.Sprintf("10.233.%d.", 200+number)
	d := &lossDrill{example: example, config: filepath.Join(t.TempDir(), example.name), stores: t.TempDir(), master: subnet + "11"}
	d.realCluster = startReal(t, fmt.Sprint("bx", number), subnet+"0/24", fmt.Sprintf("10.%d.0.0/16", 80+number),
		"--services", fmt.Sprintf("10.%d.0.0/16", 100+number), "--masters", "1", "--nodes", "3")
	d.patience = 5 * time.Minute
	d.env = append(d.env, "BERTH_BACKUP_PASSPHRASE="+drillPassphrase)
	t.Cleanup(d.explainFailure)
	d.ok(os.CopyFS(d.config, os.DirFS(example.source)))
	if example.name == "module" {
		d.must(0, "-C", d.config, "init")
	}
	for _, store := range []string{"nightly", "hourly"} {
		d.ok(os.Mkdir(filepath.Join(d.stores, store), 0o700))
	}
	writeFile(t, filepath.Join(d.stores, "main.hcl"), drillBackups)
	d.must(0, "-C", d.stores, "apply", "--auto-approve", "--var", "stores="+d.stores)
	d.importImages()
	d.apply()
	d.client = startRowWriter(d)
	d.awaitReplication()
	return d
}

func (d *lossDrill) ok(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}

func (d *lossDrill) importImages() {
	d.must(0, "image", "import", officialPostgres17.archive(d.t, "shop/postgres:1"))
	if d.example.name == "operator" {
		archive := filepath.Join(d.t.TempDir(), "operator.tar")
		d.must(0, "image", "pack", d.build("", "./examples/operator"), "--tag", "examples/operator:1", "--out", archive)
		d.must(0, "image", "import", archive)
	}
}

func (d *lossDrill) apply() {
	args := []string{"-C", d.config, "apply", "--auto-approve", "--var", "image=shop/postgres:1", "--var", "password=" + d.example.password}
	if d.example.name == "database" {
		args = append(args, "--var", "size=512Mi")
	}
	out := d.must(0, args...)
	if d.example.name == "operator" && strings.Contains(out.stdout+out.stderr, "declares VOLUME") {
		d.t.Errorf("the example leaves a VOLUME of its image without a mount:\n%s%s", out.stdout, out.stderr)
	}
}

// do carries out one of drillSteps.
func (d *lossDrill) do(step string) {
	primary := d.client.primary()
	switch step {
	case "nightly", "hourly":
		d.must(0, "backup", "run", "-n", "ops", step)
		if step == "nightly" {
			d.unsaved = slices.Clone(d.gone)
			d.renewed = nil
		}
	case "move":
		if len(d.gone) > 0 {
			d.addNodes()
		}
		members := d.members()
		free := slices.IndexFunc(drillNodes, func(n string) bool {
			return !slices.ContainsFunc(members, func(p object.Pod) bool { return p.Spec.Node == n })
		})
		d.must(0, "volume", "move", "-n", primary.Namespace, primary.Spec.Volumes[0].Volume, "--to", drillNodes[free], "--auto-approve")
	case "rename":
		file := filepath.Join(d.config, "main.hcl")
		text, err := os.ReadFile(file)
		d.ok(err)
		renamed := d.example.rename(string(text))
		if renamed == string(text) {
			d.t.Fatal("the rename has not changed the configuration")
		}
		writeFile(d.t, file, renamed)
		d.apply()
	case "failover": // without an operator, the client waits for the primary
		d.must(0, d.dev("stop", primary.Spec.Node, "--kill")...)
		if d.example.name == "operator" {
			d.eventually("the replica has taken over", func() (string, bool) { return primary.Name, d.client.primary().Name != primary.Name })
		}
		d.must(0, d.dev("start", primary.Spec.Node)...)
	case "replace":
		d.lose("node")
	}
}

// lose destroys machines, notes which rows have survived, and recovers.
func (d *lossDrill) lose(what string) {
	node := d.client.primary().Spec.Node
	hosts := map[string][]string{"node": {node}, "masters": {"m1"}, "both": {"m1", node}, "all": {"m1", "n1", "n2", "n3"}}[what]
	for _, host := range hosts {
		if slices.Contains(d.gone, host) {
			continue
		}
		d.must(0, d.dev("stop", host, "--kill")...)
		d.ok(os.RemoveAll(filepath.Join(d.dir, host)))
		if host != "m1" {
			d.gone = append(d.gone, host)
		}
	}
	d.noteSurvivors()

	if what == "node" {
		d.t.Log(d.must(0, "node", "remove", node, "--force", "--off", "--restore-data", "--auto-approve").stdout)
	} else {
		d.recoverMaster()
	}
	if len(d.gone) > 1 {
		d.addNodes()
	}
	d.decide()
}

// recoverMaster recovers the state from the nightly store, and names the lost nodes that it has.
func (d *lossDrill) recoverMaster() {
	args := []string{"cluster", "recover", "--from", filepath.Join(d.stores, "nightly"),
		"--no-service", "--name", "m1", "--advertise", d.master, "--master-data", filepath.Join(d.dir, "m1")}
	if lost := slices.DeleteFunc(slices.Clone(d.gone), func(n string) bool { return slices.Contains(d.unsaved, n) }); len(lost) > 0 {
		args = append(args, "--lost-nodes", strings.Join(lost, ","))
	}
	d.t.Log(d.must(0, append(args, "--auto-approve")...).stdout)
	d.must(0, d.dev("start", "m1")...)
	d.leader()
}

// addNodes joins new machines under the names of the lost ones.
func (d *lossDrill) addNodes() {
	d.renewed = append(d.renewed, d.gone...)
	d.gone = nil
	d.must(0, d.dev("up")...)
	d.nodesReady()
	d.importImages()
}

// decide waits until each volume has a source, and the members work. Like a user of docs/backups.md, it restores a volume
// that keeps waiting. That includes one which the recovered state expects on a node that has since got a blank disk,
// because that disk looks like one that is not mounted.
func (d *lossDrill) decide() {
	since, confirmed := map[string]time.Time{}, len(d.client.confirmed())
	d.eventually("each volume has a source", func() (string, bool) {
		delay(d.t.Context(), time.Second)
		waits := ""
		for _, x := range get[object.PersistentVolume](d.realCluster, "volumes", "-A") {
			isOnBlankDisk := !x.Destroyed() && slices.Contains(d.renewed, x.Spec.Node)
			switch {
			case x.AwaitsSource():
				waits = x.Name + ": " + x.Spec.Restoration.Waits
			case isOnBlankDisk && strings.Contains(x.Status.Data.Trouble, "its data is missing"):
				waits = x.Name + ": its data is missing"
			default:
				continue
			}
			if since[waits].IsZero() {
				since[waits] = time.Now()
			} else if time.Since(since[waits]) > time.Minute {
				d.t.Log("deciding for", waits, "\n", d.must(0, "backup", "restore", "-n", x.Namespace, x.Name, "--auto-approve").stdout)
				break
			}
		}
		if waits != "" {
			return waits, false
		}
		return d.replicatesAfter(confirmed)
	})
}

// explainFailure logs the state of the cluster if the test has failed.
func (d *lossDrill) explainFailure() {
	if !d.t.Failed() {
		return
	}
	d.t.Log("\n", d.run("node", "list").stdout, d.run("volume", "list", "-A").stdout, d.run("get", "pods", "-A").stdout, d.run("events", "-A").stdout,
		d.run("logs", "-n", "databases", "deployment/operator", "--tail", "15").stdout)
	for _, p := range d.members() {
		out := d.run("logs", "-n", p.Namespace, p.Name, "--tail", "25")
		d.t.Log(p.Name, p.Status.Message, "\n", out.stdout, out.stderr)
	}
}
