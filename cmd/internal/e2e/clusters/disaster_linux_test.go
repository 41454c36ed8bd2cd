package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
	"github.com/berthdev/berth/cmd/internal/e2e"
)

// TestEveryDiskIsLost backs up the shop to an S3 server while customers order, deletes the disks of all machines,
// and recovers with the commands of docs/recovery.md.
func TestEveryDiskIsLost(t *testing.T) {
	if _, err := exec.LookPath("apt-cache"); err != nil {
		t.Skip("the images are made of Debian's packages")
	}
	restictest.Require(t)
	shareMachine(t)
	c := startReal(t, "bk", "10.233.17.0/24", "10.228.0.0/16", "--services", "10.229.0.0/16", "--masters", "1", "--nodes", "2")
	s3 := restictest.StartS3(t, "10.233.17.1:0") // this machine's address on the cluster's bridge
	const passphrase = "seven brown owls"
	keys := filepath.Join(t.TempDir(), "backup.hclvars")
	writeFile(t, keys, fmt.Sprintf("endpoint = %q\npassphrase = %q\naccess_key_id = %q\nsecret_access_key = %q\n", s3.Endpoint, passphrase, s3.AccessKeyID, s3.SecretAccessKey))
	backups := e2e.Root + "/examples/backup"
	images := func() {
		c.image("1", "")
		c.debian("shop/postgres:1", "-user", "999:999", "-signal", "SIGINT", "postgresql")
	}
	images()
	c.must(0, "-C", c.shop, "apply", "--auto-approve")
	c.must(0, "job", "run", "backup", "-n", "shop")
	plan := c.must(0, "-C", backups, "apply", "--auto-approve", "--var-file", keys).stdout
	if !strings.Contains(plan, "volume.db-0-data") || !strings.Contains(plan, "volume.dumps") {
		t.Errorf("the plan does not say how the volumes are backed up:\n%s", plan)
	}

	var confirmed atomic.Int64
	stop := c.keepOrdering(&confirmed)
	c.eventually("there are 50 orders", func() (string, bool) { return fmt.Sprint(confirmed.Load()), confirmed.Load() >= 50 })
	before := confirmed.Load()
	t.Log(plan, c.must(0, "backup", "run").stdout)
	resumed := confirmed.Load()
	c.eventually("the shop takes orders again", func() (string, bool) { return fmt.Sprint(confirmed.Load()), confirmed.Load() > resumed })
	stop()
	runs := c.jobRuns()

	for _, host := range []string{"m1", "n1", "n2"} {
		c.must(0, c.dev("stop", host, "--kill")...)
		if err := os.RemoveAll(filepath.Join(c.dir, host)); err != nil {
			t.Fatal(err)
		}
	}

	// The hosts of a development cluster have no service manager, so berth dev up starts the recovered master.
	recovery := []string{"cluster", "recover", "--from", s3.Store(), "--lost-nodes", "all", "--auto-approve",
		"--no-service", "--name", "m1", "--advertise", "10.233.17.11", "--master-data", filepath.Join(c.dir, "m1")}
	c.env = append(c.env, "AWS_ACCESS_KEY_ID="+s3.AccessKeyID, "AWS_SECRET_ACCESS_KEY="+s3.SecretAccessKey, "BERTH_BACKUP_PASSPHRASE="+passphrase)
	t.Log(c.must(0, recovery...).stdout)
	c.must(0, c.dev("up")...)
	images() // there is no registry to pull them from

	url, after := c.ordersURL(), int64(0)
	c.eventually("the shop answers", func() (string, bool) {
		var err error
		after, err = orders(t.Context(), http.MethodGet, url)
		return fmt.Sprint(err), err == nil
	})
	if after < before || after > confirmed.Load()+1 { // the answer to the last order may have been cut off
		t.Errorf("there are %d orders; %d were confirmed before the backup began, and %d in all", after, before, confirmed.Load())
	}
	c.must(0, "-C", c.shop, "plan", "--detailed-exitcode")
	c.must(0, "-C", backups, "plan", "--detailed-exitcode", "--var-file", keys)
	if now := c.jobRuns(); now != runs {
		t.Errorf("finished jobs ran again: %s before, and %s now", runs, now)
	}

	// The recovered cluster restores on request, too, from the backups of the lost one.
	if n, err := orders(t.Context(), http.MethodPost, url); err != nil || n != after+1 {
		t.Fatalf("after another order there are %d: %v", n, err)
	}
	t.Log(c.must(0, "backup", "restore", "db-0-data", "-n", "shop", "--auto-approve").stdout)
	c.eventually("the last order is gone", func() (string, bool) {
		n, err := orders(t.Context(), http.MethodGet, url)
		return fmt.Sprint(n, err), err == nil && n == after
	})
}

// ordersURL returns the address of the shop's orders at its ingress.
func (c *realCluster) ordersURL() string {
	c.t.Helper()
	return strings.TrimSpace(c.must(0, c.dev("open", "--print", "ingress/shop", "-n", "shop")...).stdout) + "orders?item=book"
}

// keepOrdering places one order after another until stop is called, and stores the number of orders that the shop
// has last confirmed.
func (c *realCluster) keepOrdering(confirmed *atomic.Int64) (stop func()) {
	url := c.ordersURL()
	ctx, cancel := context.WithCancel(c.t.Context())
	var customer sync.WaitGroup
	customer.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); ctx.Err() == nil; <-tick {
			if n, err := orders(ctx, http.MethodPost, url); err == nil { // the database is stopped for its backup
				confirmed.Store(n)
			}
		}
	})
	c.t.Cleanup(customer.Wait)
	return func() { cancel(); customer.Wait() }
}

// orders returns the number of orders in the shop. With POST it adds one first.
func orders(ctx context.Context, method, url string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, nil)
	if err != nil {
		return 0, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return 0, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s: %s", url, response.Status)
	}
	var body struct {
		Orders int64 `json:"orders"`
	}
	err = json.NewDecoder(response.Body).Decode(&body)
	return body.Orders, err
}

// jobRuns returns the number and phase of the newest run of each job of the shop.
func (c *realCluster) jobRuns() string {
	c.t.Helper()
	var runs []string
	for _, j := range get[object.Job](c, "jobs", "-n", "shop") {
		runs = append(runs, fmt.Sprint(j.Name, " ", j.Status.Number, " ", j.Status.Phase))
	}
	return strings.Join(runs, ", ")
}
