package review

import (
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// warnOfLostDatabases names the SQLite files outside the volumes of the pods that a plan stops, once for each
// container of a workload.
func (rv *reviewer) warnOfLostDatabases(v *state.Snapshot, p *object.Plan) {
	type container struct {
		workload object.Ref
		name     string
	}
	warned := map[container]bool{}
	after := rv.after
	for _, pod := range stoppedPods(v, p) {
		for _, c := range pod.Status.Containers {
			if len(c.Databases) == 0 || !rv.reads(pod.Ref()) {
				continue
			}
			key := container{v.WorkloadOf(pod), c.Name}
			files := object.UnmountedPaths(c.Databases, temporaryPaths(after.Changed[key.workload], c.Name))
			if len(files) > 0 && !warned[key] {
				warned[key] = true
				rv.add(lostDatabases(key.workload, pod, c.Name, files))
			}
		}
	}
}

// stoppedPods may list a pod twice. The forecast alone is not enough, because it ends where a rollout waits for a person.
func stoppedPods(v *state.Snapshot, p *object.Plan) []*object.Pod {
	pods := replacedPods(v, p)
	for i := range p.Forecast.Steps {
		if step := &p.Forecast.Steps[i]; step.Op == object.StepStop {
			if pod, exists := state.Find[*object.Pod](v, step.Ref); exists {
				pods = append(pods, pod)
			}
		}
	}
	return pods
}

// temporaryPaths returns where a container of a workload mounts empty directories. The workload may be nil.
func temporaryPaths(workload object.Object, container string) (paths []string) {
	t := object.TemplateOf(workload)
	if t == nil {
		return nil
	}
	for _, c := range t.Containers {
		for _, mount := range c.Mounts {
			isTemporary := func(v object.Volume) bool { return v.Name == mount.Volume && v.EmptyDir != nil }
			if c.Name == container && slices.ContainsFunc(t.Volumes, isTemporary) {
				paths = append(paths, mount.Path)
			}
		}
	}
	return paths
}

const lostDatabaseText = `Container %[1]q of pod %[2]s has written %[3]s outside its volumes. This plan stops the pod, which deletes the data.

To keep it, stop the writes and copy the directory before you apply:

  berth cp -n %[4]s -c %[1]s %[2]s:%[5]s saved

Other pods of the workload have their own data. Then mount a persistent volume at the database's directory, and copy the files back. If the data is temporary, mount an empty_dir there.`

func lostDatabases(workload object.Ref, pod *object.Pod, container string, files []string) object.Diagnostic {
	var quoted []string
	for _, file := range files {
		quoted = append(quoted, strconv.Quote(file))
	}
	dir := path.Dir(files[0])
	if strings.ContainsFunc(dir, needsShellQuoting) { // the container has chosen the name
		dir = "DIRECTORY"
	}
	return object.Diagnostic{Address: workload.Address(), Summary: "A SQLite database will be deleted",
		Detail: fmt.Sprintf(lostDatabaseText, container, pod.Name, strings.Join(quoted, ", "), pod.Namespace, dir)}
}

func needsShellQuoting(c rune) bool {
	return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("/._-", c)
}
