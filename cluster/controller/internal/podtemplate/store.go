package podtemplate

import (
	"github.com/berthdev/berth/cluster/controller/internal/reconcile"
	"github.com/berthdev/berth/cluster/object"
)

// StoreContents stores the contents that are missing and makes sure that the others are kept.
func StoreContents(w *reconcile.Work, r Reads) {
	for _, o := range r.contents {
		if !w.HasChange(o.Ref()) {
			w.Changes.Create(o)
		}
	}
	for _, o := range r.known {
		keepUsed(w, o)
	}
}

// Store makes sure that the template is stored and returns its name.
func Store(w *reconcile.Work, namespace string, t *object.PodTemplate) string {
	o := &object.Template{Meta: object.Meta{Kind: object.KindTemplate, Namespace: namespace, Name: object.Digest(t)}, Spec: *t}
	if have, ok := w.State.Get(o.Ref()); ok {
		keepUsed(w, have)
	} else if !w.HasChange(o.Ref()) {
		w.Changes.Create(o)
	}
	return o.Name
}

// keepUsed makes sure that a template or content that may be marked for deletion is kept. It may be
// called for several pods of one changeset.
func keepUsed(w *reconcile.Work, o object.Object) {
	if len(o.Head().Annotations) == 0 {
		w.Expect(o)
		return
	}
	if w.HasChange(o.Ref()) {
		return
	}
	used := o.Clone()
	used.Head().Annotations = nil
	w.Changes.Update(o, used)
}

// AdmitPod returns a declared pod with its template stored apart. With a failure the pod is
// unchanged.
func AdmitPod(w *reconcile.Work, p *object.Pod) (*object.Pod, *reconcile.Failure) {
	after := p.Clone().(*object.Pod)
	t := *p.Spec.Pod
	r, problem := Resolve(w.State, p.Namespace, &t)
	if problem != nil {
		return after, problem
	}
	t.Reads = r.Pinned
	cpu, memory := t.Asks()
	if _, problem := w.QuotaRoom(p.Namespace, p.Owner.Kind, &t, 1); problem != nil {
		return after, problem
	}
	w.AdmitPods(p.Namespace, &t, 1)
	StoreContents(w, r)
	after.Spec.Template, after.Spec.Pod = Store(w, p.Namespace, &t), nil
	after.Spec.Binary, after.Spec.KeyPaths = ContentForms(w.State, p, &t, r)
	after.Spec.CPU, after.Spec.Memory, after.Spec.Volumes = cpu, memory, t.Persistent()
	if len(after.Labels) == 0 {
		after.Labels = t.Labels
	}
	return after, nil
}
