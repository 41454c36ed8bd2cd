package builds

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/internal/caller"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

const tag = "berth.invalid/api:src-01"

var (
	former, current, absent = digestOf("a"), digestOf("b"), digestOf("c")
	uploaded                = time.Unix(1e9, 0)
)

func digestOf(digit string) string { return "sha256:" + strings.Repeat(digit, 64) }

// rebuilt returns a cluster whose namespace shop has two builds of a tag for amd64 on its only node.
func rebuilt(t *testing.T, arch string, condition object.NodeCondition) *state.Snapshot {
	c := object.Changeset{Author: "test", Time: uploaded}
	c.Create(&object.Node{Meta: object.Meta{Kind: object.KindNode, Name: "n1"}, Status: object.NodeStatus{
		Condition: condition, Images: []string{object.PresentImage(current)}, Attributes: map[string]string{"containerd": "2", "arch": arch},
	}})
	for digest, tags := range map[string][]string{former: nil, current: {tag}} {
		c.Create(object.NewImageRecord(object.ImageRecordSpec{Namespace: "shop", Digest: digest,
			Config: object.ImageConfig{Platforms: []string{"linux/amd64"}}, Import: &object.ImageImport{Tags: tags, Nodes: []string{"n1"}}}, uploaded))
	}
	s := state.New()
	if _, err := s.Apply(1, c); err != nil {
		t.Fatal(err)
	}
	return s.Snapshot()
}

func TestCommitsNeedThePlannedBuild(t *testing.T) {
	pins := func(scope, digest string) []object.PinnedImage {
		return []object.PinnedImage{{Image: tag, Digest: digest, ImportedFor: scope, From: object.PinnedByNodes}}
	}
	v := rebuilt(t, "amd64", object.NodeReady)
	for name, test := range map[string]struct {
		plan object.Plan
		want object.Code
	}{
		"current":             {object.Plan{Images: pins("shop", current)}, ""},
		"replaced":            {object.Plan{Images: pins("shop", former)}, object.CodeStale},
		"other namespace":     {object.Plan{Images: pins("blog", current)}, object.CodeStale},
		"host workload":       {object.Plan{Images: pins(hostScope, current)}, object.CodeStale},
		"rollback":            {object.Plan{Target: 1, Images: pins("shop", former)}, ""},
		"rollback to removed": {object.Plan{Target: 1, Images: pins("shop", absent)}, object.CodeStale},
		"restore":             {object.Plan{Restore: &object.Restore{}, Images: pins("", absent)}, ""},
		"not built":           {object.Plan{Uploads: []object.ImageUpload{{Image: tag, Namespace: "blog"}}}, object.CodeInvalid},
		"not uploaded":        {object.Plan{Uploads: []object.ImageUpload{{Image: tag, Namespace: "blog", Digest: absent}}}, object.CodeStale},
	} {
		err := CheckCommit(v, &test.plan, &object.Changeset{})
		if (err == nil) != (test.want == "") || err != nil && !object.IsCode(err, test.want) {
			t.Errorf("%s: got %v, want the code %q", name, err, test.want)
		}
	}
}

// planDeployment returns the plan of a new deployment that runs the tag.
func planDeployment(t *testing.T, v *state.Snapshot) *object.Plan {
	d := &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Namespace: "shop", Name: "api"}}
	d.Spec.Pod.Containers = []object.Container{{Name: "api", Image: tag}}
	p := &object.Plan{Changes: []object.PlannedChange{{Ref: d.Ref(), After: object.Any{Object: d}}}}
	req := &plan.Request{Options: plan.Options{Builds: map[string]plan.Build{tag: {Address: "image.api"}}}}
	if err := AddUploads(caller.Reader{State: v}, p, req, uploaded.Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	return p
}

func TestAnImageWithoutACopyIsBuiltAgain(t *testing.T) {
	p := planDeployment(t, rebuilt(t, "arm64", object.NodeLost))
	if len(p.Uploads) != 1 || !p.Uploads[0].Replace || strings.Join(p.Uploads[0].Platforms, " ") != "linux/arm64" {
		t.Errorf("the plan has the uploads %+v", p.Uploads)
	}
}

func TestANewPlatformSuggestsARebuild(t *testing.T) {
	for arch, warnings := range map[string]int{"amd64": 0, "arm64": 1} {
		if p := planDeployment(t, rebuilt(t, arch, object.NodeReady)); len(p.Uploads) > 0 || len(p.Warnings) != warnings {
			t.Errorf("%s: the plan has the uploads %+v and the warnings %+v", arch, p.Uploads, p.Warnings)
		}
	}
}
