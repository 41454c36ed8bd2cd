package plan_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// createdIn returns the change that creates the deployment web of a stack.
func createdIn(stack, image string) object.PlannedChange {
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: stack, Name: "web", Stack: stack}}
	d.Spec.Pod.Containers = []object.Container{{Name: "web", Image: image}}
	return object.PlannedChange{Ref: d.Ref(), Address: "deployment.web", Actions: []string{object.ActionCreate}, After: object.Any{Object: d}}
}

func TestImagesOfSeveralStacks(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	p := &object.Plan{Cause: "apply", Stack: "db", Then: []object.StackPart{{Stack: "shop"}, {Stack: "blog"}},
		Changes: []object.PlannedChange{createdIn("db", "localhost:5000/db"), createdIn("shop", "web:1")}}
	x := plan.ImagesOf(p)
	found := x.Promote(p, map[string]string{"web:1": digest, "localhost:5000/other": digest})
	if len(found) != 1 || found.HasErrors() || !strings.Contains(found[0].Detail, "of the stack db starts localhost:5000/db") {
		t.Errorf("diagnostics: %v", found)
	}
	q, _ := x.Question()
	if !slices.Equal(q.Stacks, p.Stacks()) || !slices.Equal(q.Images, []string{"localhost:5000/db", "web:1@" + digest}) {
		t.Fatalf("question: %+v", q)
	}
	kept := func(stack, image string) object.KeptImage {
		return object.KeptImage{PinnedImage: object.PinnedImage{Image: image, Digest: digest, From: object.PinnedByPlan, By: []string{"deployment.web"}, Stack: stack}}
	}
	// Only the blog keeps an image that follows its tag, although other stacks change objects at the same address.
	x.Answer(object.ImageAnswer{Images: make([]object.PinnedImage, 2), Kept: []object.KeptImage{kept("shop", "web:0"), kept("blog", "blog:1"), kept("blog", "web:1")}}, nil)
	if known := x.Unknown().Known; !slices.Equal(known, []string{"blog:1", "blog:1@" + kept("blog", "blog:1").Digest}) {
		t.Errorf("checked for moved tags: %v", known)
	}
	p.Images = x.Result()
	c, _ := object.Commit(p, func(object.Ref) (object.Object, bool) { return nil, false }, "ann", p.Time)
	pins := map[string]string{}
	for _, change := range c.Changes {
		if rev, ok := change.Object.Object.(*object.Revision); ok && len(rev.Spec.Changes) > 0 {
			pins[rev.Spec.Stack] = object.PinsOf(rev.Spec.Changes[0].After.Object)["web:1"]
		}
	}
	if pins["shop"] != digest {
		t.Errorf("pins by stack: %v", pins)
	}
}

func TestDigestsAreOnlyForConfigurations(t *testing.T) {
	valid := map[string]string{"web:1": "sha256:" + strings.Repeat("a", 64)}
	for want, r := range map[string]plan.Request{
		"is only for the desired states": {Options: plan.Options{Images: valid}, Revision: &plan.Revision{Stack: "shop", Number: 1}},
		"the digest of web:1":            {Options: plan.Options{Images: map[string]string{"web:1": "latest"}}, Desired: &plan.Desired{Stack: "shop"}},
	} {
		if err := r.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
