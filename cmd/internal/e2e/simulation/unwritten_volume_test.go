package simulation

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/master"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

const agentsFile = `berth { stack = "agents" }
daemon_set "agent" {
  pod {
    labels = { app = "agent" }
    container "main" {
      image = "app:1"
      mount "own" { path = "/own" }
    }
    volume "own" { size = "1Mi" }
  }
}
`

// recoveredBesideNamesake returns a cluster that was recovered from a state in which a daemon set had yet to write its
// volumes. After that state was saved, n2 was replaced, and a new volume with the same name was written there.
func recoveredBesideNamesake(t *testing.T) (a actor, found *object.PersistentVolume) {
	d := newDice(0, 0, 1)
	a = actor{world: newWorld(newMasters(t), 1<<16, d), dice: d, waits: true}
	for _, m := range a.nodes {
		m.startTime = 5 * time.Second
	}
	p := a.planFiles("berth apply agents", "agents", files{"main.hcl": agentsFile}, "")
	if _, err := a.masters.apply(&p.apply); err != nil {
		t.Fatal(err)
	}
	a.work()
	saved, at := a.state(), a.now
	a.comeToRest()
	a.replace(a.nodes[1])
	a.comeToRest()

	for _, m := range a.nodes {
		m.disconnect(a.now, false)
	}
	v, err := master.Recover(saved, a.masters.keys, master.Recovery{Saved: at}, a.now)
	if err != nil {
		t.Fatal(err)
	}
	a.store, a.leader = v.Fork(), newLeader(v)
	for _, m := range a.nodes {
		m.reconnect(a.now)
	}
	a.comeToRest()
	unclaimed := a.volumesWith((*object.PersistentVolume).Unclaimed)
	if a.failure != nil || len(unclaimed) != 1 {
		t.Fatalf("%d volumes were found: %+v\n%s", len(unclaimed), a.failure, describeCluster(a.state()))
	}
	return a, unclaimed[0]
}

// The pod waits, and each of the commands that it names lets it start.
func TestUnwrittenVolumeWaitsBesideFoundData(t *testing.T) {
	ref := object.Ref{Kind: object.KindVolume, Namespace: object.DefaultNamespace, Name: "agent-n2-own"}
	for command, run := range map[string]func(a actor, found *object.PersistentVolume) error{
		"berth backup restore": func(a actor, found *object.PersistentVolume) error {
			return a.decide(plan.DataRequest{Volume: ref, From: found.Ref()})
		},
		"berth delete": func(a actor, found *object.PersistentVolume) error {
			return a.masters.delete(found.Ref())
		},
	} {
		t.Run(command, func(t *testing.T) {
			a, found := recoveredBesideNamesake(t)
			if p := podMounting(t, a.state(), ref); p.Spec.Node != "" || !strings.Contains(p.Status.Message, command) {
				t.Fatalf("the pod is: %s", describe(p))
			}
			a.forgetMarkers(found) // markers know data by its origin, which a restore changes
			if err := run(a, found); err != nil {
				t.Fatal(err)
			}
			if a.comeToRest(); a.failure != nil {
				t.Fatal(a.report())
			}
			p := podMounting(t, a.state(), ref)
			if hasFound := p.Spec.Volumes[0].Source.ID == found.Spec.Source.ID; !p.Status.Ready || hasFound != (command == "berth backup restore") {
				t.Errorf("the pod has the data %s, and is: %s", p.Spec.Volumes[0].Source.ID, describe(p))
			}
		})
	}
}

func podMounting(t *testing.T, v *state.Snapshot, volume object.Ref) *object.Pod {
	for p := range v.PodsMounting(volume) {
		return p
	}
	t.Fatalf("no pod mounts %s", volume)
	return nil
}
