package review

import (
	"regexp"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/query"
)

const archiveRegionText = `pgBackRest signs its requests for the region %s, but the endpoint is in %s, so nothing reaches the archive. ` +
	`Take the current PostgreSQL module, which finds the region: berth init --upgrade. To keep this module, set region = %[2]q in its archive.`

// amazonEndpoint matches a regional endpoint of Amazon S3, such as https://s3.dualstack.eu-west-1.amazonaws.com.
var amazonEndpoint = regexp.MustCompile(`[.-]([a-z]{2}(?:-[a-z]+)+-\d+)\.amazonaws\.com(?:\.cn)?$`)

// warnOfArchiveRegions recognizes the job of version 1 of the PostgreSQL module, which assumes the region us-east-1.
// It warns in each plan of the stack, because a release rarely changes that job.
func (rv *reviewer) warnOfArchiveRegions(v *state.Snapshot, p *object.Plan) {
	for job := range query.WrittenBy[*object.Job](p) {
		rv.warnOfArchiveRegion(job)
	}
	if p.Stack == "" {
		return
	}
	for job := range state.All[*object.Job](v, object.KindJob, state.OfStack(p.Stack)) {
		if _, changes := rv.after.Changed[job.Ref()]; !changes {
			rv.warnOfArchiveRegion(job)
		}
	}
}

func (rv *reviewer) warnOfArchiveRegion(job *object.Job) {
	for i := range job.Spec.Pod.Containers {
		env := job.Spec.Pod.Containers[i].Env
		signed := string(env["PGBACKREST_REPO1_S3_REGION"])
		if signed != "us-east-1" {
			continue
		}
		located := amazonEndpoint.FindStringSubmatch(string(env["PGBACKREST_REPO1_S3_ENDPOINT"]))
		if located != nil && located[1] != signed {
			rv.warn(job.Ref(), "", "The archive uses the wrong region", archiveRegionText, signed, located[1])
		}
	}
}
