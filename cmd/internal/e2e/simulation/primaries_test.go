package simulation

import (
	"errors"
	"fmt"
	"regexp"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// TestPrimaries takes a replicated database through random releases, operations and failures. TestSimulation has such
// sets too, but few of its steps concern them.
//
//tier:long
func TestPrimaries(t *testing.T) {
	m, total := newMasters(t), counts{}
	for seed := range seeds.Each(t, 20) {
		d := newDice(seed, 0, 1)
		w := newWorld(m, (seed%(1<<20)+1)<<16, d)
		actor{world: w, dice: d, config: w.project.configs[0], waits: true}.operateDatabase()
		if w.failure != nil && *shrinks {
			t.Fatal(w.report())
		} else if w.failure != nil {
			t.Errorf("Seed %d fails: %s: %s", seed, w.failure.invariant, w.failure.detail)
		}
		for name, n := range w.counts {
			total[name] += n
		}
	}
	names := []string{"update with a switchover", "handover", "revision reverted", "move done", "volume saved", "verdict back", "verdict unaffected", "verdict needs_person"}
	for _, x := range new(database).actions() {
		names = append(names, x.name)
	}
	for _, name := range names {
		if t.Logf("%5d %s", total[name], name); total[name] == 0 && seeds.Standard() {
			t.Errorf("%q never happened", name)
		}
	}
}

// database is the configuration of a set that elects a primary, with a service for each role, and of a web server.
type database struct {
	members  int
	takeover int    // in seconds
	settings string // of the set
	diskless bool
	noRoles  bool // it has neither the probe nor the roles
	broken   bool

	image, label, setName, serviceName int
}

func (a actor) operateDatabase() {
	db := &database{
		members: oneOf(a.dice, 2, 3, 3, 3, 4), takeover: oneOf(a.dice, 10, 30, 60), diskless: a.percent(20), noRoles: a.percent(10),
		settings: oneOf(a.dice, "", `start = "together"`, "replicated = true", "disruption_budget { max_unavailable = 1 }",
			"update {\nstep \"first\" {\nmembers = 1\npause = \"10s\"\n}\n}"),
	}
	if a.percent(25) {
		a.require("the cluster starts", a.downgrade(a.machine()))
	}
	a.commit(db.plan(a))
	a.snapshot()
	for a.id = 1; a.id <= 16 && a.failure == nil; a.id++ {
		a.waits = a.percent(65)
		a.take(weighted(a.dice, db.actions(), func(x action) int { return x.weight }))
	}
	a.finish()
}

func (db *database) actions() []action {
	return []action{
		{"release", 10, db.release},
		{"restart", 2, db.restart},
		{"switchover by hand", 4, db.switchOver},
		{"rollback", 2, actor.rollback},
		{"restore", 2, actor.restore},
		{"drain", 4, actor.drain},
		{"uncordon", 4, actor.uncordon},
		{"move a volume", 2, actor.moveVolume},
		{"drain with volumes", 1, actor.drainWithVolumes},
		{"backup", 2, actor.runBackup},
		{"node loss", 3, actor.loseNode},
		{"agent stop", 1, actor.stopAgent},
		{"node return", 8, actor.returnNode},
		{"leader change", 2, actor.changeLeader},
		{"power cut as planned", 4, actor.cutPowerAsPlanned},
	}
}

// release applies a change. Sometimes the role moves between the plan and its apply, which must not make it stale.
func (db *database) release(a actor) bool {
	next := *db
	*oneOf(a.dice, &next.image, &next.image, &next.image, &next.label, &next.serviceName, &next.setName)++
	next.broken, next.noRoles = a.percent(20), a.percent(8)
	if a.percent(15) {
		next.members = oneOf(a.dice, 1, 2, 3, 4)
	}
	p := next.plan(a)
	moved := p != nil && a.atRest && a.isHealthy(a.state(), p.plan) && a.percent(30) && db.switchOver(a)
	if moved {
		a.rest()
	}
	accepted := a.commit(p)
	if moved && !accepted {
		a.require("a plan stays valid when the role moves", fmt.Errorf("%s is refused", p.title))
	}
	if accepted && !next.broken {
		*db = next
	}
	return accepted
}

func (db *database) ref() object.Ref {
	return object.Ref{Kind: object.KindStatefulSet, Namespace: object.DefaultNamespace, Name: fmt.Sprint("db", db.setName)}
}

func (db *database) restart(a actor) bool {
	o := &object.Operation{Name: object.OperationRestart, On: []object.Ref{db.ref()}}
	return a.commit(a.plan("berth plan restart "+db.ref().String(), fixed(plan.Request{Operation: o})))
}

func (db *database) switchOver(a actor) bool {
	return a.switchOver(db.ref(), func(x *process) bool { return !x.leads && a.percent(60) })
}

// stopAgent silences a node whose pods can still reach those of the others.
func (a actor) stopAgent() bool {
	m := a.machine()
	if m.isSilent() {
		return false
	}
	m.disconnect(a.now, true)
	m.onlyAgentDown, a.atRest = true, false
	a.logf("the agent of %s stops", m.name)
	return true
}

var adviceToGiveUp = regexp.MustCompile(`To give up its writes instead, add: (removed \{.*\})`)

// plan plans the configuration. If that would lose the writes of the last primary, it adds the block that the refusal shows.
func (db *database) plan(a actor) *proposal {
	text := fmt.Sprintf("berth { stack = %q }\n", a.config.stack) + db.render()
	if p := a.planFiles("berth apply", a.config.stack, files{"main.hcl": text}, ""); p != nil || a.failure != nil {
		return p
	}
	advice := adviceToGiveUp.FindStringSubmatch(a.steps[len(a.steps)-1])
	if advice == nil {
		return nil
	}
	p := a.planFiles("berth apply", a.config.stack, files{"main.hcl": text + "\n" + advice[1] + "\n"}, "")
	if last := a.steps[len(a.steps)-1]; adviceToGiveUp.MatchString(last) {
		a.require("the advice of a refusal resolves it", errors.New(last))
	}
	return p
}

func (db *database) render() string {
	image, container, pod := fmt.Sprint(db.image), "", ""
	if db.broken {
		image = brokenVersion
	}
	if !db.noRoles {
		container += fmt.Sprintf("primary {\ntakeover = %q\ntcp { port = 81 }\n}\n", time.Duration(db.takeover)*time.Second)
	}
	if !db.diskless {
		container += "mount \"data\" { path = \"/data\" }\n"
		pod += "volume \"data\" { size = \"10Mi\" }\n"
	}
	text := fmt.Sprintf(databaseText, db.ref().Name, db.members, db.settings, db.label, electingImage+image, container, pod)
	for _, name := range []string{"primary", "replica"} {
		role := fmt.Sprintf("role = %q\n", name)
		if db.noRoles {
			role = ""
		}
		text += fmt.Sprintf("service %[1]q {\nname = \"%[1]s%d\"\n%sselector = stateful_set.db.pod.labels\nport \"sql\" { port = 80 }\n}\n", name, db.serviceName, role)
	}
	return text
}

const databaseText = `stateful_set "db" {
name = %q
replicas = %d
%s
pod {
labels = { app = "db", version = "%d" }
container "main" {
image = %q
readiness {
tcp { port = 80 }
}
%s}
%s}
}
deployment "web" {
pod {
labels = { app = "web" }
container "main" { image = "web:1" }
}
}
service "web" {
selector = deployment.web.pod.labels
port "http" { port = 80 }
}
ingress "admin" {
host = "admin.example"
path "/" {
service = service.primary.name
port = 80
}
}
`
