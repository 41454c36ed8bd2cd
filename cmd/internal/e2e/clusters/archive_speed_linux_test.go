package clusters

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
)

// restoreByHand is pgBackRest's own procedure, up to a server that accepts writes.
const restoreByHand = `export PGBACKREST_PG1_PATH=$PGDATA.by-hand PGBACKREST_STANZA=$(cat /tmp/stanza) PGPORT=5433
	pgbackrest restore --archive-mode=off
	pg_ctl start -D "$PGBACKREST_PG1_PATH" -t 600 -l /tmp/by-hand.log -o '-k /tmp'
	until psql -Atc 'SELECT pg_is_in_recovery()' | grep f; do sleep 0.2; done`

// TestArchiveSpeed measures what the archive costs pgbench, and the restore of a database of ARCHIVE_SIZE.
func TestArchiveSpeed(t *testing.T) {
	var size object.Bytes
	if err := size.UnmarshalText([]byte(os.Getenv("ARCHIVE_SIZE"))); err != nil || size == 0 {
		t.Skip("make bench runs it")
	}
	d := &archiveDrill{patroniDrill: startPatroniDrill(t, 3)}
	bucket := d.startBucket()
	d.callModule("postgresql", "berth:postgresql")
	d.apply(0)
	d.backUp()
	d.shell("pg-0", "pgbench -iq -s 10")
	var ratios []float64
	for range 3 {
		without, with := d.transactionRate("null"), d.transactionRate(bucket)
		t.Logf("pgbench: %.0f transactions a second without the archive, and %.0f with it", without, with)
		ratios = append(ratios, with/without)
	}
	if slices.Sort(ratios); ratios[1] < 0.9 {
		t.Errorf("the archive costs %.0f%%, want at most 10%%", 100*(1-ratios[1]))
	}

	d.archiveTo("null")
	d.shell("pg-0", fmt.Sprint("pgbench -iq -I dtGvp -s ", int(size>>20)/15))
	t.Log(d.sql("pg-0", "SELECT pg_size_pretty(pg_database_size('app'))"))
	d.archiveTo(bucket)
	began := time.Now()
	d.shell("pg-0", restoreByHand)
	byHand := time.Since(began).Seconds()
	d.shell("pg-0", `pg_ctl stop -D "$PGDATA.by-hand"; rm -r "$PGDATA.by-hand"; sync`)
	began = time.Now()
	d.berth(0, "backup", "restore", "pg-0-v17", "--at", "latest", "--auto-approve")
	took := time.Since(began).Seconds()
	t.Logf("restore: %.1f s with Berth, and %.1f s by hand", took, byHand)
	if took > 1.5*byHand {
		t.Error("that is more than 1.5 times as long")
	}
}

func (d *archiveDrill) archiveTo(bucket string) {
	d.set("archive", bucket)
	d.apply(0)
	d.eventually("the backup has ended", func() (string, bool) {
		delay(d.t.Context(), time.Second)
		return "", bucket == "null" || d.backups() > 0
	})
}

func (d *archiveDrill) transactionRate(bucket string) float64 {
	d.archiveTo(bucket)
	rate, err := strconv.ParseFloat(regexp.MustCompile(`tps = ([\d.]+)`).FindStringSubmatch(d.shell("pg-0", "pgbench -c 4 -T 20"))[1], 64)
	noError(d.t, err)
	return rate
}
