package scheduler

import (
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestRecordsOfImagesDecideTheNode(t *testing.T) {
	digest := "sha256:" + strings.Repeat("a", 64)
	arm := object.ImageConfig{Platforms: []string{"linux/arm64"}}
	for name, c := range map[string]struct {
		record     object.ImageRecordSpec
		pull, want string
	}{
		"platform":          {object.ImageRecordSpec{Namespace: "default", Config: arm}, "missing", "p>n2"},
		"another namespace": {object.ImageRecordSpec{Namespace: "other", Config: arm}, "missing", "p>n1"},
		"import":            {object.ImageRecordSpec{Import: &object.ImageImport{}}, "never", "p>n3"},
		"no node":           {object.ImageRecordSpec{Import: &object.ImageImport{}, Config: arm}, "missing", ""},
	} {
		objects := []object.Object{writerOf("p"), template("t", object.PodTemplate{Containers: []object.Container{{Name: "c", Image: "app@" + digest, Pull: c.pull}}})}
		for _, node := range [][3]string{{"n1", "amd64", "3"}, {"n2", "arm64", "3"}, {"n3", "amd64", "4"}} {
			n := disk(node[0], nil, nil)
			n.Status.Attributes = map[string]string{"containerd": "1.7", "arch": node[1], object.FormatAttribute: node[2]}
			objects = append(objects, n)
		}
		w, s := newWorld(t, objects...), New()
		s.Place(w.v(), t0, 0) // what it has cached must not outlive the record's creation
		c.record.Digest = digest
		record := object.Changeset{Author: "test", Time: t0}
		record.Create(object.NewImageRecord(c.record, t0))
		w.apply(record)
		round := s.Place(w.v(), t0, 0)
		if got := places(round); got != c.want {
			t.Errorf("%s: the round placed %q, want %q", name, got, c.want)
		} else if got == "" && !strings.HasPrefix(round.Unplaced[0].Advice(), "Build the image for the platform") {
			t.Errorf("%s: the advice is %q", name, round.Unplaced[0].Advice())
		}
	}
}

func TestTheWayBackPrefersNodesWithTheImage(t *testing.T) {
	app := object.PodTemplate{Containers: []object.Container{{Name: "c", Image: "app@sha256:" + strings.Repeat("a", 64)}}}
	for _, c := range []struct {
		cause  string
		target int
		phase  object.RevisionPhase
		want   string
	}{
		{"apply", 0, object.RevisionRunning, "p>n1"},
		{object.CauseRevert, 0, object.RevisionRunning, "p>n2"},
		{object.CauseRevert, 0, object.RevisionFailed, "p>n2"},
		{"rollback", 1, object.RevisionRunning, "p>n2"},
		{"rollback", 1, object.RevisionHealthy, "p>n1"},
	} {
		p, without, with := writerOf("p"), disk("n1", nil, nil), disk("n2", nil, nil)
		p.Stack, without.Status.Images, with.Status.Images = "a", []string{"other"}, app.PinnedImages()
		w := newWorld(t, p, template("t", app), without, with,
			&object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: "a"}, Spec: object.StackSpec{Revision: 3}},
			&object.Revision{Meta: object.Meta{Kind: object.KindRevision, Name: object.RevisionName("a", 3), Stack: "a"},
				Spec: object.RevisionSpec{Stack: "a", Number: 3, Cause: c.cause, Target: c.target}, Status: object.RevisionStatus{Phase: c.phase}})
		if got := places(New().Place(w.v(), t0, 0)); got != c.want {
			t.Errorf("%s, %s: the round placed %q, want %q", c.cause, c.phase, got, c.want)
		}
	}
}

func TestOlderNodesGetNoMissingBuild(t *testing.T) {
	pod := &object.PodTemplate{Containers: []object.Container{{Image: "berth.invalid/web:src-1@sha256:" + strings.Repeat("a", 64)}}}
	_, matchers := imageMatchers(state.New().Snapshot(), "default", pod)
	for format, want := range map[string]bool{"4": false, "5": true} {
		n := &object.Node{Status: object.NodeStatus{Attributes: map[string]string{"containerd": "2", object.FormatAttribute: format}}}
		if len(matchers) != 1 || matchers[0].match(n) != want {
			t.Errorf("a node of format %s should match: %t", format, want)
		}
	}
}
