package agent

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// How reload = "signal" works on a node: the masters assign newer versions of config maps and
// secrets to a running pod; the agent replaces the files in its volumes and then signals the
// containers that mount them. The checkpoint stores the versions that all containers were signalled
// for, so that a signal lost in a crash is sent again.

// setReads sets the versions that the pod reads instead of those in its template.
func (w *worker) setReads(versions map[string]string) {
	w.mu.Lock()
	same := maps.Equal(w.reads, versions)
	if !same {
		w.formerSecrets = append(w.formerSecrets, printedForms(w.contents)...)
		w.formerSecrets = w.formerSecrets[max(0, len(w.formerSecrets)-mostFormerSecrets):]
		w.reads, w.contents = versions, nil
	}
	w.mu.Unlock()
	if !same {
		w.requestReload()
	}
}

// requestReload wakes the reload loop; requests coalesce.
func (w *worker) requestReload() {
	select {
	case w.reloadRequests <- struct{}{}:
	default:
	}
}

// versions returns the versions that the pod reads, given those that replace its template's.
func (w *worker) versions(given map[string]string) map[string]string {
	p := object.Pod{Spec: object.PodSpec{Reads: given}}
	return withoutLogins(w.pod.Spec.Pod, p.Versions(w.pod.Spec.Pod))
}

// signalledVersions returns the versions that all containers were started with or signalled for.
func (w *worker) signalledVersions() map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range w.runners {
		if !r.init && r.versions != nil && r.mounts(w.changedVolumes(r.versions, w.applied)) {
			return r.versions
		}
	}
	return w.applied
}

// changedVolumes returns the pod's volumes that differ between two sets of versions.
func (w *worker) changedVolumes(before, after map[string]string) map[string]bool {
	before, after = w.versions(before), w.versions(after)
	out := map[string]bool{}
	for _, v := range w.pod.Spec.Pod.Volumes {
		for _, s := range v.Sources() {
			if key := contentKey(s); before[key] != after[key] {
				out[v.Name] = true
			}
		}
	}
	return out
}

// mounts reports whether the container mounts one of the volumes.
func (r *runner) mounts(volumes map[string]bool) bool {
	return slices.ContainsFunc(r.c.Mounts, func(m object.Mount) bool { return volumes[m.Volume] })
}

// setVersions notes the versions that a container has started with or was signalled for; worker.mu
// is held.
func (r *runner) setVersions(versions map[string]string) {
	if r.versions = versions; versions == nil {
		r.versions = map[string]string{}
	}
}

// versionsInUse returns all versions that the pod's volumes may need.
func (w *worker) versionsInUse() []map[string]string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return []map[string]string{w.versions(w.applied), w.versions(w.reads)}
}

// reloads applies new versions until ctx ends.
func (w *worker) reloads(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.reloadRequests:
		}
		w.persist(ctx, "new content", func() error { return w.reload(ctx) })
	}
}

// reload updates the volumes to the newest versions and signals the containers that started with
// older ones.
func (w *worker) reload(ctx context.Context) error {
	w.mu.Lock()
	given, before := w.reads, w.applied
	w.mu.Unlock()
	news := !maps.Equal(w.versions(before), w.versions(given))
	if news {
		if err := w.replaceFiles(ctx, given); err != nil {
			return err
		}
	}
	for _, r := range w.runners {
		w.mu.Lock()
		id, versions := r.running, r.versions
		w.mu.Unlock()
		if id == "" || r.init || !r.mounts(w.changedVolumes(versions, given)) {
			continue
		}
		signal := cmp.Or(r.c.ReloadSignal, "SIGHUP")
		if err := w.a.cfg.Runtime.Signal(ctx, id, signal); err != nil {
			return fmt.Errorf("cannot send %s to container %s: %w", signal, r.c.Name, err)
		}
		w.mu.Lock()
		r.setVersions(given)
		w.mu.Unlock()
		news = true
		w.log.Info("container was signalled that its files have changed", "container", r.c.Name, "signal", signal)
	}
	if news {
		w.mu.Lock()
		w.applied = given
		w.mu.Unlock()
		w.a.requestSave()
	}
	return nil
}

// replaceFiles writes the files of the given versions to the pod's volumes.
func (w *worker) replaceFiles(ctx context.Context, given map[string]string) error {
	contents, err := w.readContents(ctx)
	if err != nil {
		return err
	}
	files, err := w.files(contents)
	if err != nil {
		return err
	}
	if err := w.checkMounts(files); err != nil {
		return err
	}
	return w.a.cfg.Volumes.Replace(w.id, w.pod.Spec.Pod.Volumes, files, w.heldPaths())
}
