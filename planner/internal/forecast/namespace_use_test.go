package forecast

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/clustertest/seeds"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// countRequests returns what the pods of a namespace request.
func countRequests(v *state.Snapshot) (q object.Quota) {
	for p := range state.All[*object.Pod](v, object.KindPod, state.InNamespace("default")) {
		q = addQuota(q, quotaUse(p), 1)
	}
	return q
}

// The peak is the highest of what is counted after every write, in rollouts of
// several workloads that share a quota.
func TestPeaksOfNamespacesAreWhatIsCounted(t *testing.T) {
	for seed := range seeds.Each(t, 30) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := rand.New(rand.NewPCG(seed, 5))
			c := newCluster(t, 3)
			c.deploy("shop", &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "default"}, Spec: object.NamespaceSpec{Quota: &object.Quota{Pods: 40}}})
			var v1, v2 []object.Object
			for i := range 1 + r.IntN(3) {
				name, pods, cpu := fmt.Sprintf("d%d", i), 1+r.IntN(4), object.CPU(50+r.IntN(100))
				sized := func(d *object.Deployment) { d.Spec.Pod.Containers[0].Resources = object.Resources{CPU: cpu} }
				v1, v2 = append(v1, deployment(name, "i:1", pods, sized)), append(v2, deployment(name, "i:2", pods, sized))
			}
			c.deploy("shop", v1...)
			p := c.plan("shop", v2...)
			peak := countRequests(c.store.Snapshot())
			fork := c.store.Snapshot().Fork()
			x := newSimulation(nil, fork, p, c.now, model, object.InOrder)
			counted := func() { peak = maxQuota(peak, countRequests(fork.Snapshot())) }
			if !x.commitPlan(p) {
				t.Fatal(x.reason)
			}
			for !x.hasEnded() {
				for x.queue.AddDue(x.now); x.queue.Len() > 0; x.queue.AddDue(x.now) {
					x.reconcileBatch()
					counted()
				}
				if res := x.scheduler.Place(x.fork.Snapshot(), x.now, 0); !res.Changes.Empty() {
					if err := x.apply(stamped(res.Changes, "scheduler", x.now)); err != nil {
						t.Fatal(err)
					}
					counted()
					continue
				}
				next, ok := x.nextTime()
				if !ok {
					break
				}
				x.now = next
				x.reportStatuses()
				counted()
			}
			if got := p.Forecast.Namespaces; len(got) != 1 || got[0].Peak != peak || got[0].Need != nil {
				t.Errorf("%+v, counted %+v", got, peak)
			}
		})
	}
}

func TestImportedImagesCountTowardsThePeak(t *testing.T) {
	c := newCluster(t, 1)
	c.create(object.NewImageRecord(object.ImageRecordSpec{Namespace: "default", Digest: "sha256:" + strings.Repeat("a", 64),
		Import: &object.ImageImport{Blobs: []object.ImageBlob{{Digest: "sha256:" + strings.Repeat("b", 64), Size: 3 << 20}}}}, c.now))
	c.deploy("tenants", &object.Namespace{Meta: object.Meta{Kind: object.KindNamespace, Name: "default"}, Spec: object.NamespaceSpec{Quota: &object.Quota{Storage: 1 << 30}}})
	if got := c.plan("shop", deployment("web", "i:1", 1)).Forecast.Namespaces; len(got) != 1 || got[0].Peak.Storage != 3<<20 {
		t.Errorf("the peaks are %+v, want 3Mi of storage", got)
	}
}
