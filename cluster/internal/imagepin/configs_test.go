package imagepin

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

func TestUnmountedVolumeOfJob(t *testing.T) {
	const digest = "sha256:a"
	pod := func(command, args []string) object.PodTemplate {
		return object.PodTemplate{Containers: []object.Container{{Name: "main", Image: "postgres:18@" + digest, Command: command, Args: args}}}
	}
	job := func(t object.PodTemplate) object.Object {
		return &object.Job{Meta: object.Meta{Kind: object.KindJob, Name: "x"}, Spec: object.JobSpec{Pod: t}}
	}
	deployment := func(t object.PodTemplate) object.Object {
		return &object.Deployment{Meta: object.Meta{Kind: object.KindDeployment, Name: "x"}, Spec: object.DeploymentSpec{Pod: t}}
	}
	for name, c := range map[string]struct {
		workload object.Object
		warnings int
	}{
		"a job with its own command":        {job(pod([]string{"pg_dumpall"}, nil)), 0},
		"a job with the image's entrypoint": {job(pod(nil, []string{"--renew"})), 1},
		"a deployment with its own command": {deployment(pod([]string{"postgres"}, nil)), 1},
	} {
		p := &object.Plan{
			Changes:      []object.PlannedChange{{Ref: c.workload.Ref(), Actions: []string{"create"}, After: object.Any{Object: c.workload}}},
			ImageRecords: []object.ImageRecordSpec{{Digest: digest, Config: object.ImageConfig{Volumes: []string{"/var/lib/postgresql"}}}},
		}
		if got := UnmountedVolumes(state.New().Snapshot(), p); len(got) != c.warnings {
			t.Errorf("%s: want %d warnings, got %v", name, c.warnings, got)
		}
	}
}
