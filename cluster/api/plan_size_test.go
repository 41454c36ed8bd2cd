package api_test

import (
	"fmt"
	"net/http"
	"sort"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/clustertest"
	"github.com/berthdev/berth/cluster/consensus"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

func declaring(objects ...object.Object) *plan.Request {
	d := &plan.Desired{Stack: "big"}
	for _, o := range objects {
		if secret, ok := o.(*object.Secret); ok {
			for key, value := range secret.SensitiveValues() {
				text, _ := value.Reveal()
				d.Secrets = append(d.Secrets, plan.SecretValue{At: object.SecretAt{Ref: o.Ref(), Key: key}, Text: text})
			}
		}
		d.Objects = append(d.Objects, plan.Object{Object: o})
	}
	return &plan.Request{Desired: d}
}

func metaOfSized(kind object.Kind, i int) object.Meta {
	return object.Meta{Kind: kind, Namespace: "default", Name: fmt.Sprintf("x%03d", i)}
}

func sizedConfigMap(i, size int) object.Object {
	o := &object.ConfigMap{Meta: metaOfSized(object.KindConfigMap, i)}
	object.SetDefaults(&o.Spec)
	o.Spec.Data = map[string]string{"a": strings.Repeat("x", size)}
	return o
}

func sizedSecret(i, size int) object.Object {
	o := &object.Secret{Meta: metaOfSized(object.KindSecret, i)}
	object.SetDefaults(&o.Spec)
	o.Spec.Data = map[string]object.Sensitive{"a": object.NewSensitive(fmt.Sprintf("%0*d", size, i))}
	return o
}

func sizedDeployment(i, replicas int) object.Object {
	o := &object.Deployment{Meta: metaOfSized(object.KindDeployment, i)}
	object.SetDefaults(&o.Spec)
	c := object.Container{}
	object.SetDefaults(&c)
	c.Name, c.Image = "a", "app:1"
	o.Spec.Replicas, o.Spec.Pod.Containers = replicas, []object.Container{c}
	return o
}

// planAndApply returns the error of the plan. The apply of a plan that was made has to succeed.
func planAndApply(t *testing.T, k *client.Client, r *plan.Request) error {
	t.Helper()
	p, err := k.MakePlan(t.Context(), r, nil)
	if err != nil {
		return err
	}
	secrets := map[string]string{}
	for _, d := range r.Desires() {
		for _, x := range d.Secrets {
			digests, err := k.Digests(t.Context(), []string{x.Text})
			if err != nil {
				t.Fatal(err)
			}
			secrets[digests[0]] = x.Text
		}
	}
	if _, err := k.Apply(t.Context(), object.ApplyRequest{Plan: *p, Secrets: secrets}); err != nil {
		t.Fatalf("the plan was made, but its apply failed: %v", err)
	}
	return nil
}

// The largest plan that the masters make can be applied, rolled back, brought back and destroyed.
func TestLargestPlanCanBeAppliedAndTakenBack(t *testing.T) {
	for name, nth := range map[string]func(int) object.Object{
		"deployments":  func(i int) object.Object { return sizedDeployment(i, 0) },
		"running pods": func(i int) object.Object { return sizedDeployment(i, 2) },
		"config maps":  func(i int) object.Object { return sizedConfigMap(i, 1000) },
		"secrets":      func(i int) object.Object { return sizedSecret(i, 2000) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := clustertest.Start(t, clustertest.Options{Masters: 1, Nodes: 1, PlanLimit: 64 << 10, ElectionTimeout: consensus.DefaultElectionTimeout})
			k := c.Client()
			carryOut := func(what string, r *plan.Request) {
				t.Helper()
				if err := planAndApply(t, k, r); err != nil {
					t.Fatalf("%s: %v", what, err)
				}
				c.Eventually(what+" is healthy", func() bool {
					s, ok := state.Find[*object.Stack](c.Snapshot(), object.Ref{Kind: object.KindStack, Name: "big"})
					return ok && s.Status.Healthy == s.Spec.Revision
				})
			}
			request := func(n int) *plan.Request {
				var objects []object.Object
				for i := range n {
					objects = append(objects, nth(i))
				}
				r := declaring(objects...)
				if _, ok := nth(0).(*object.Deployment); ok && n > 0 {
					r.Options.Images = map[string]string{"app:1": "sha256:" + strings.Repeat("a", 64)}
				}
				return r
			}
			carryOut("the first revision", declaring(sizedConfigMap(999, 1)))
			var refusal error
			n := sort.Search(128, func(n int) bool {
				_, err := k.MakePlan(t.Context(), request(n), nil)
				if err != nil {
					refusal = err
				}
				return err != nil
			})
			if !object.IsCode(refusal, object.CodeTooLarge) || !strings.Contains(refusal.Error(), "the plan is too large to apply") || n < 10 {
				t.Fatalf("%d objects: %v", n, refusal)
			}
			carryOut("the largest plan", request(n-1))
			carryOut("its rollback", &plan.Request{Revision: &plan.Revision{Stack: "big", Number: 1}})
			carryOut("the rollback of that", &plan.Request{Revision: &plan.Revision{Stack: "big", Number: 2}})
			carryOut("the destroy", &plan.Request{Desired: &plan.Desired{Stack: "big", Cause: "destroy", Destroy: true}})
		})
	}
}

// Clients that use JSON send more bytes for the same plan.
func TestPlanSizeIsThatOfTheEncoding(t *testing.T) {
	c := clustertest.Start(t, clustertest.Options{Masters: 1, PlanLimit: 64 << 10, ElectionTimeout: consensus.DefaultElectionTimeout})
	o := sizedConfigMap(0, 0).(*object.ConfigMap)
	o.Spec.Data["a"] = strings.Repeat("<", 20_000) // JSON has six bytes for each
	if _, err := c.Client().MakePlan(t.Context(), declaring(o), nil); err != nil {
		t.Fatal(err)
	}
	w := &world{t: t, ca: c.CA("m1"), addrs: c.Addresses()}
	status, body := w.postJSON(`{"desired": {"stack": "big", "objects": [{"object": {"meta": {"kind": "config_map", "namespace": "default", "name": "a"},
		"spec": {"data": {"a": "` + o.Spec.Data["a"] + `"}}}}]}}`)
	if status != http.StatusRequestEntityTooLarge || !strings.Contains(body, "bytes, and may have no more than 65536 bytes") {
		t.Errorf("%d %.300s", status, body)
	}
}

// A short plan may need a large write: for the stored values of the secrets that it deletes, or for the
// revert of the revisions that it supersedes. No controller runs here, so no revision becomes healthy.
func TestPlansThatNeedTooLargeWrites(t *testing.T) {
	const size = 20 << 10
	w := newWorld(t, "m1")
	w.servers["m1"].ChangesetLimit = 5 * size / 2
	k := w.admin()
	refused := func(r *plan.Request, want string) {
		t.Helper()
		if err := planAndApply(t, k, r); !object.IsCode(err, object.CodeTooLarge) || !strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "the limit for one write is 50Ki") {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	refused(declaring(sizedSecret(0, size), sizedSecret(1, size), sizedSecret(2, size)), "it needs a write of 6")

	var written []object.Object
	for i := range 3 {
		written = append(written, sizedSecret(i, size))
		if i == 2 {
			refused(declaring(written...), "reverting it together with the revisions since the last healthy one")
		} else if err := planAndApply(t, k, declaring(written...)); err != nil {
			t.Fatal(err)
		}
		o := written[i].Clone().(*object.Secret) // as the controller of revisions writes it
		text, _ := o.Spec.Data["a"].Reveal()
		sealed, err := w.keys.Seal(o.Ref(), "a", text)
		if err != nil {
			t.Fatal(err)
		}
		o.Stack, o.Spec.Data = "big", map[string]object.Sensitive{"a": sealed}
		var c object.Changeset
		c.Create(o)
		if _, err := (member{w.shared, "m1"}).Propose(t.Context(), c); err != nil {
			t.Fatal(err)
		}
	}
	refused(&plan.Request{Desired: &plan.Desired{Stack: "big", Cause: "destroy", Destroy: true}}, "it needs a write of 6")
}
