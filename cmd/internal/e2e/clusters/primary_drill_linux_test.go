package clusters

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e"
	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// redisClients runs redis-cli without timeouts on each node. The writer adds the time to a list, and prints it if Redis
// has confirmed that. The idle client waits for an answer that never comes.
const redisClients = `
daemon_set "client" {
  depends_on = [stateful_set.member, service.redis]
  pod {
    labels = { app = "client" }
    grace  = "1s"
    container "writer" {
      image   = var.image
      command = ["sh", "-c", <<-EOT
        while sleep 0.2; do
          read now rest </proc/uptime
          redis-cli -e -h redis RPUSH $HOSTNAME $now >/dev/null 2>&1 && echo $now
        done
      EOT
      ]
    }
    container "idle" {
      image   = var.image
      command = ["sh", "-c", "while sleep 1; do redis-cli -h redis SUBSCRIBE nothing; done"]
    }
  }
}
`

// TestSentinelDrill moves the primary of examples/sentinel in several ways, and checks what redis-cli sees.
//
//tier:drill 8m
func TestSentinelDrill(t *testing.T) {
	shareMachine(t)
	needLoopDevices(t)
	l := lab.New(t, lab.Options{})
	l.Install(berthOf(t, e2e.Root))
	deploySentinel(t, l)

	run := func(script string) func(*lab.Machine) { return func(m *lab.Machine) { m.Run(script) } }
	// The new version starts as a primary if its volume has a marker, as Redis does without redis.sh.
	// It also lets a fourth member share a node.
	const update = `
		sed -i '/^exec/i rm /data/stale && set --' site/redis.sh
		sed -i 's/avoid { .*/avoid {\n labels = local.labels\n prefer = 500\n }/' site/main.hcl
		berth -C site apply --auto-approve`
	// If the Sentinels counted that member after its removal, the next power cut would leave them without a majority.
	const growAndShrink = `
		berth scale stateful_set/member=4 --auto-approve
		berth scale stateful_set/member=3 --auto-approve`
	markAndCutPower := func(m *lab.Machine) {
		m.Run(`berth exec service/redis -c redis -- sh -c 'touch /data/stale'`)
		m.CutPower()
	}
	const switchover, failover = 5 * time.Second, 45 * time.Second
	for _, c := range []struct {
		name          string
		fault, repair func(*lab.Machine)
		promotions    int
		pause         time.Duration
	}{
		{"a restart of the agent", run("systemctl restart berth-node"), nil, 0, switchover},
		{"an update", run(update), nil, 1, switchover},
		{"a drain", run("berth node drain $(hostname)"), run("berth node uncordon $(hostname)"), 1, switchover},
		{"a fourth member", run(growAndShrink), nil, 0, switchover},
		{"a power cut", (*lab.Machine).CutPower, (*lab.Machine).Boot, 1, failover},
		{"a power cut with a stale claim", markAndCutPower, (*lab.Machine).Boot, 1, failover},
		{"a cut link", (*lab.Machine).Unplug, (*lab.Machine).Plug, 1, failover},
	} {
		victim, client := findRedisPrimary(t, l)
		writes, id, resets := len(client.confirmed()), client.history()[0], client.resets()
		c.fault(victim)
		client.awaitWrites()
		if c.repair != nil {
			c.repair(victim)
		}
		client.awaitReplicas()
		client.awaitWrites()

		pause := client.checkWrites(writes - 1)
		t.Logf("%s has paused writes for %s", c.name, pause)
		if exceeds(pause, c.pause) {
			t.Errorf("%s may pause writes for %s at most", c.name, c.pause)
		}
		if got := client.history(); got[c.promotions] != id {
			t.Errorf("%s must cause %d promotions, but the replication ID %s has become %v", c.name, c.promotions, id, got)
		}
		// If the former primary got the service back on its return, there would be further resets.
		if got := client.resets() - resets; got != c.promotions {
			t.Errorf("%s has ended the idle connection %d times, want %d:\n%s", c.name, got, c.promotions, client.log("idle"))
		}
	}
}

func deploySentinel(t *testing.T, l *lab.Lab) {
	t.Helper()
	for _, m := range l.Machines {
		m.PreferCPU()
		for _, name := range []string{"main.hcl", "redis.sh", "sentinel.sh", "switchover.sh"} {
			m.Upload(filepath.Join(e2e.Root, "examples/sentinel", name), "site/"+name)
		}
		m.WriteFile("site/clients.hcl", redisClients)
		m.Run("sed -i 's/1Gi/64Mi/; s,redis:7,lab.test/redis:1,' site/main.hcl")
	}
	n1 := l.Machines[0]
	n1.Upload(officialRedis7.archive(t, "lab.test/redis:1"), "redis.tar")
	n1.Run("berth image import redis.tar")
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(n1.Try("berth get pods; berth logs stateful_set/member --tail 100 2>&1"))
		}
	})
	n1.Run("berth -C site apply --auto-approve")
}

// redisClient is a pod of redisClients.
type redisClient struct {
	t       *testing.T
	machine *lab.Machine
	pod     string
}

// findRedisPrimary returns the machine of the primary, and a working client on another one.
func findRedisPrimary(t *testing.T, l *lab.Lab) (*lab.Machine, redisClient) {
	t.Helper()
	node := l.Machines[0].Run(`berth get pods | awk '$NF == "primary" { print $5 }'`)
	i := slices.IndexFunc(l.Machines, func(m *lab.Machine) bool { return m.Name == node })
	if i < 0 {
		t.Fatalf("there is not exactly one primary:\n%s", l.Machines[0].Run("berth get pods"))
	}
	c := redisClient{t: t, machine: l.Machines[(i+1)%len(l.Machines)]}
	c.pod = c.machine.Run("berth get pods -l app=client | awk -v node=$(hostname) '$5 == node { print $1 }'")
	c.awaitWrites()
	return l.Machines[i], c
}

func (c redisClient) command(args string) string {
	return "berth exec " + c.pod + " -c writer -- sh -c 'timeout 5 redis-cli " + args + "'"
}

func (c redisClient) log(container string) string {
	return c.machine.Run("berth logs " + c.pod + " -c " + container + " 2>&1")
}

func (c redisClient) confirmed() []string { return strings.Fields(c.log("writer")) }

func (c redisClient) resets() int { return strings.Count(c.log("idle"), "Error:") }

// history returns the current replication ID and the previous one. Each promotion adds one.
func (c redisClient) history() []string {
	return strings.Fields(c.machine.Run(c.command("-h redis INFO replication") + " | grep ^master_replid | cut -d : -f 2"))
}

// awaitWrites waits until the writer has stored 25 more items.
func (c redisClient) awaitWrites() {
	length := c.command("-h redis LLEN " + c.pod)
	c.machine.Await(length + " >length")
	c.machine.Await(fmt.Sprintf("test $(%s) -ge $(($(cat length) + 25))", length))
}

func (c redisClient) awaitReplicas() {
	c.machine.Await("test $(" + c.command("-h redis INFO replication") + " | grep -c state=online) = 2")
	c.machine.Await("test $(berth get pods | grep -cw replica) = 2")
}

// checkWrites checks that Redis has the confirmed writes from an index on, and returns the longest pause between them.
func (c redisClient) checkWrites(from int) (longest time.Duration) {
	confirmed := c.confirmed()[from:]
	stored := strings.Fields(c.machine.Run(c.command("-h redis LRANGE " + c.pod + " 0 -1")))
	var lost []string
	var previous time.Duration
	for i, item := range confirmed {
		at, err := time.ParseDuration(item + "s")
		noError(c.t, err)
		if i > 0 {
			longest = max(longest, at-previous)
		}
		previous = at
		if !slices.Contains(stored, item) {
			lost = append(lost, item)
		}
	}
	c.t.Logf("%d of %d confirmed writes are lost", len(lost), len(confirmed))
	if len(lost) > 1 { // replication is asynchronous, so the last write before a fault may not have arrived
		c.t.Errorf("Redis lacks %v", lost)
	}
	return longest
}
