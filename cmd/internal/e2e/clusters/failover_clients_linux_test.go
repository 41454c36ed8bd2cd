package clusters

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/e2e/lab"
)

// itemSite says where an instance of the example's application answers and stores its items.
type itemSite struct {
	scheme, host  string
	server, table string
	localUploads  bool
}

var exampleSite = itemSite{scheme: "https", host: "site.example", server: "pg-primary", table: "items"}

// visitor reads and writes from outside. It never repeats a request.
type visitor struct {
	itemSite
	reads, writes *lab.Recording
}

func (s *failoverSite) visit(site itemSite) *visitor {
	url := site.scheme + "://" + site.host
	s.Eventually(url+" answers", func() error { return s.Client.Write(url + "/items").Err })
	v := &visitor{itemSite: site}
	v.writes = s.Record(s.interval, func() lab.Result { return s.Client.Write(url + "/items") })
	v.reads = s.Record(s.interval, func() lab.Result {
		r := s.Client.Get(url)
		if r.Err == nil && !strings.HasPrefix(r.Body, "item-") {
			r.Err = fmt.Errorf("the page shows %q instead of an item", r.Body)
		}
		return r
	})
	s.awaitServed(v)
	return v
}

func (v *visitor) leave() {
	v.reads.Stop()
	v.writes.Stop()
}

// awaitServed waits until three new reads and writes in a row have succeeded for each visitor.
func (s *failoverSite) awaitServed(visitors ...*visitor) {
	s.t.Helper()
	const enough = 3
	called := time.Now()
	for _, v := range visitors {
		for _, recording := range []*lab.Recording{v.writes, v.reads} {
			s.Eventually(v.host+" serves", func() error { return recording.Results().Since(called).CheckLast(enough) })
		}
	}
}

// checkItems looks for each confirmed item in PostgreSQL, and in the file that its row names. It reads shared uploads
// through the mount of a machine.
func (s *failoverSite) checkItems(v *visitor, m *lab.Machine) {
	s.t.Helper()
	confirmed := v.writes.Results().Confirmed()
	files := map[string]string{}
	for row := range strings.FieldsSeq(s.psql(v.server, "SELECT item, file FROM "+v.table)) {
		item, file, _ := strings.Cut(row, "|")
		files[item] = file
	}
	dir := "/mnt/shared/volumes"
	if v.localUploads {
		dir = "/var/lib/berth/node/agent/data/default.local.*"
		m = s.onlyMachine("ls " + dir)
	}
	contents := map[string]string{}
	m.Await("grep --recursive ^item- " + dir + " >/run/contents")
	// GlusterFS lists a directory from one brick, which may lack a new file. The application opens its files by name.
	m.WriteFile("/run/names", strings.Join(slices.Collect(maps.Values(files)), "\n"))
	readByName := `for dir in $(sed 's,/[^/]*$,,' /run/contents | sort -u); do
		cd "$dir"; xargs grep --no-messages --with-filename ^item- </run/names || true
	done`
	for line := range strings.FieldsSeq(m.Run(readByName)) {
		file, content, _ := strings.Cut(line, ":")
		contents[file] = content
	}
	lost := slices.DeleteFunc(confirmed, func(item string) bool { return contents[files[item]] == item })
	if len(lost) > 0 {
		file := files[lost[0]]
		s.t.Fatalf("%s has lost %d confirmed items; the row of %s names the file %q, which contains %q", v.host, len(lost), lost[0], file, contents[file])
	}
}

// startPools runs a pooled libpq client on each machine.
func (s *failoverSite) startPools() {
	s.psql("pg-primary", "CREATE TABLE pooled (item text)")
	s.extend("pool", "")
}

func (s *failoverSite) poolResults(m *lab.Machine) lab.Results {
	var results lab.Results
	for line := range strings.Lines(m.Run("cat /var/log/pool.log")) {
		var start, end int64
		var confirmed bool
		var r lab.Result
		_, err := fmt.Sscan(line, &start, &end, &r.Item, &confirmed)
		noError(s.t, err)
		r.Start, r.End = time.Unix(0, start), time.Unix(0, end)
		if !confirmed {
			r.Err = errors.New("the insert has failed")
		}
		results = append(results, r)
	}
	return results
}

// checkPools waits until each pool is served, and looks for all confirmed rows. It returns their number.
func (s *failoverSite) checkPools() int {
	called := time.Now()
	var confirmed []string
	for _, m := range s.Machines {
		s.Eventually("the pool of "+m.Name+" is served", func() error { return s.poolResults(m).Since(called).CheckLast(1) })
		confirmed = append(confirmed, s.poolResults(m).Confirmed()...)
	}
	rows := slices.Sorted(strings.FieldsSeq(s.psql("pg-primary", "SELECT item FROM pooled")))
	for _, item := range confirmed {
		if _, found := slices.BinarySearch(rows, item); !found {
			s.t.Fatalf("the confirmed row %s of a pool is lost", item)
		}
	}
	return len(confirmed)
}
