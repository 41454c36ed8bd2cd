package simulation

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
)

const followsImports = "pods run the newest import after an apply, and the former image after a rollback"

// importImage records a build of an image as the leader does when nodes have stored it. The namespace may be empty.
func (w *world) importImage(namespace, image, build string) error {
	var c object.Changeset
	tag := "docker.io/library/" + image
	for r := range w.state().ImportedImages() {
		if r.Spec.Namespace == namespace && slices.Contains(r.Spec.Import.Tags, tag) {
			untagged := *r
			untagged.Spec.Import = &object.ImageImport{Nodes: r.Spec.Import.Nodes}
			c.Update(r, &untagged)
		}
	}
	c.Create(object.NewImageRecord(object.ImageRecordSpec{Namespace: namespace, Digest: digestOfBuild(image, build),
		Import: &object.ImageImport{Tags: []string{tag}, Nodes: []string{"n1", "n2", "n3"}}}, w.now))
	w.logf("berth image import -n %q %s", namespace, image)
	w.noteManualChange()
	return w.write(c)
}

// digestOfBuild returns the digest of an image in the registry if the build is empty.
func digestOfBuild(image, build string) string {
	return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(image+build)))
}

// runsBuild returns an error unless the machines run some pods of a workload, and all have a build of their image.
func (w *world) runsBuild(is func(object.Ref) bool, build string) error {
	err := errors.New("no pod is running")
	for _, p := range w.processesOf(is) {
		t := w.state().Template(p)
		if image := mainImage(t); t.Images[image] != digestOfBuild(image, build) {
			return fmt.Errorf("%s runs %s instead of the build %q", p.Ref(), t.Pinned(image), build)
		}
		err = nil
	}
	return err
}

// rebuild imports the image of a workload under the tag that it runs, applies its stack, and rolls that back.
func (a actor) rebuild() {
	a.rest()
	c, b := a.pickPatient()
	if b == nil || b.broken || !a.percent(40) {
		return
	}
	is := func(r object.Ref) bool { return r == b.ref() }
	succeeds := func(p *proposal) bool {
		return a.commit(p) && firstUnhealthy(a.state(), p.revisions) == nil && !reportsDegraded(a.state(), p.revisions, b.ref())
	}
	workload, _ := a.state().Get(b.ref())
	if workload.Head().Stack != c.stack {
		return // its move to this stack was reverted, so no plan of this stack concerns it
	}
	namespace, image := oneOf(a.dice, "", b.ref().Namespace), mainImage(object.TemplateOf(workload))
	if hasAccessToItsNode(workload) {
		namespace = ""
	}
	before := newestRevision(a.state(), c.stack)
	if _, err := fmt.Sscanf(image, "app:%d", &b.version); err != nil || a.runsBuild(is, "") != nil || before.Status.Phase != object.RevisionHealthy {
		return
	}
	a.require(followsImports, a.importImage(namespace, image, "rebuilt"))
	refused := a.counts["plan refused"]
	p := a.planFiles("berth -C "+c.stack+" apply", c.stack, a.project.render(c, a.state()), "revert")
	if empty := p == nil && a.counts["plan refused"] == refused; !empty && !succeeds(p) {
		return
	}
	a.counts["import applied"]++
	applied, ok := state.Find[object.Workload](a.state(), b.ref())
	if !ok {
		return // the apply has destroyed it
	}
	build := "rebuilt"
	if namespace != "" && hasAccessToItsNode(applied) || slices.ContainsFunc(applied.Template().Containers, func(c object.Container) bool { return c.Image == image && c.Pull == "always" }) {
		build = "" // the registry defines the tag
	}
	if want, _ := applied.Pods(); want == 0 {
		return
	}
	a.require(followsImports, a.runsBuild(is, build))
	if succeeds(a.plan("berth -C "+c.stack+" rollback", fixed(plan.Request{Revision: &plan.Revision{Stack: c.stack, Number: before.Spec.Number}}))) {
		a.require(followsImports, a.runsBuild(is, ""))
	}
}

// hasAccessToItsNode reports whether the pods of a workload have a setting that needs the host right. Its checks and
// queries do not count, because the masters send those requests.
func hasAccessToItsNode(workload object.Object) bool {
	return len(object.Reaches(&object.Template{Spec: *object.TemplateOf(workload)})) > 0
}
