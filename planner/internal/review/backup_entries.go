package review

import (
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner/internal/forecast"
	"github.com/berthdev/berth/planner/internal/query"
)

// warnOfEmptyEntries warns of the entries of a backup that name no volume which the plan's author may read.
func (rv *reviewer) warnOfEmptyEntries(v *state.Snapshot, p *object.Plan) {
	if p.Back() || p.Forecast.Outcome != forecast.OutcomeHealthy {
		return
	}
	readable := slices.DeleteFunc(slices.Clone(p.Forecast.Backups), func(x object.BackupForecast) bool {
		_, exists := v.Get(x.Volume)
		return exists && !rv.reads(x.Volume)
	})
	for b, c := range query.WrittenBy[*object.Backup](p) {
		for _, entry := range b.Spec.Volumes {
			if !b.Spec.ReadOnly && strings.Trim(entry, "*/") != "" && !slices.ContainsFunc(readable, func(x object.BackupForecast) bool { return b.Names(entry, x.Volume) }) {
				effect := "this entry backs up nothing yet"
				if !strings.Contains(entry, "*") {
					effect = "runs of the backup fail until it exists"
				}
				rv.add(object.Diagnostic{Address: c.Address, Path: "volumes", Summary: "No such volume",
					Detail: fmt.Sprintf("No volume matches %q, so %s. The volumes of a stateful set have names such as \"db-0-data\"; berth volume list shows them.", entry, effect)})
			}
		}
	}
}
