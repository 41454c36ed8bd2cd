package planner

import (
	"slices"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestArchiveRegionIsComparedWithEndpoint(t *testing.T) {
	for _, c := range []struct{ endpoint, signed, advised string }{
		{"https://s3.eu-central-1.amazonaws.com", "us-east-1", "eu-central-1"},
		{"https://s3-us-gov-west-1.amazonaws.com", "us-east-1", "us-gov-west-1"},
		{"https://s3.dualstack.cn-north-1.amazonaws.com.cn", "us-east-1", "cn-north-1"},
		{"https://s3.eu-central-1.amazonaws.com", "eu-central-1", ""},
		{"https://s3.us-east-1.amazonaws.com", "us-east-1", ""},
		{"https://s3-external-1.amazonaws.com", "us-east-1", ""},
		{"https://s3.eu-central-1.example", "us-east-1", ""}, // other providers may accept any region
	} {
		v := newCluster(t, 1).store.Snapshot()
		p, _ := diffOf(v, request(migrateJob("postgres:18", func(j *object.Job) {
			j.Spec.Pod.Containers[0].Env = map[string]object.Text{
				"PGBACKREST_REPO1_S3_ENDPOINT": object.Text(c.endpoint),
				"PGBACKREST_REPO1_S3_REGION":   object.Text(c.signed),
			}
		})))
		_, found := Check(v, &p)
		warns := slices.ContainsFunc(found, func(d object.Diagnostic) bool {
			return strings.Contains(d.Detail, `set region = "`+c.advised)
		})
		if warns != (c.advised != "") {
			t.Errorf("%s with the region %s gives %v", c.endpoint, c.signed, found)
		}
	}
}
