package planview

import (
	"fmt"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/phrase"
)

// backups prints how the backups of volumes become consistent.
func (p *printer) backups(list []object.BackupForecast) {
	const most = 20
	for i, f := range list {
		if i == most && len(list) > most+1 {
			p.Line(fmt.Sprintf("Backup: and %d more volumes.", len(list)-most))
			return
		}
		names := printer{qualify: p.qualify || f.Volume.Namespace != f.Backup.Namespace}
		p.Line("Backup: ", f.Volume.Address(), names.namespace(f.Volume), " is saved ", backupMethod(f), ".")
	}
}

func backupMethod(f object.BackupForecast) string {
	writers := make([]string, len(f.Writers))
	for i, w := range f.Writers {
		writers[i] = w.Address()
	}
	switch f.Method {
	case object.BackupBySnapshot:
		return "from a file system snapshot, without a stop"
	case object.BackupByLiveCopy:
		return "by a copy of its files, without a stop"
	case object.BackupByCommand:
		return "by its dump command in " + phrase.Names(writers) + ", without a stop"
	case object.BackupOfDump:
		return "as a dump, after a successful run of " + phrase.Names(writers)
	case object.BackupByStop:
		took := "a few seconds for small changes"
		if f.Stopped > 0 {
			took = phrase.RoundUp(f.Stopped.D()) + " last time"
		}
		return fmt.Sprintf("with a stop of its writer, %s: %s, at most %s, plus the pod's restart", phrase.Names(writers), took, f.MaxStop)
	}
	return "while no pod writes it"
}

// backupAge says how old the newest backup of a volume is.
func backupAge(x object.DataChange, now time.Time) string {
	if x.Backup.IsZero() {
		return "no backup"
	}
	return "last backup " + phrase.Duration(max(now.Sub(x.Backup), 0).Round(time.Second)) + " ago"
}

// atRisk prints the data that is on the disks of lost nodes.
func (p *printer) atRisk(plan *object.Plan) {
	if list := plan.Forecast.AtRisk; len(list) > 0 {
		p.Line()
		p.Line(p.Paint(display.Yellow, "Data: "+phrase.Plural(len(list), "volume")+" would be unreachable"), ". If the disks are lost, only backups remain:")
		p.holdings(list, plan.Time, true)
	}
}
