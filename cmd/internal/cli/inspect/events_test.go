package inspect

import (
	"bytes"
	"strings"
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/view"
)

func TestFollowedEventsArePrintedOnceUnderOneHeading(t *testing.T) {
	var out bytes.Buffer
	s := &cli.Session{Stdout: &out, Env: func(string) string { return "" }, Flags: &cli.Globals{}}
	feed := eventFeed{s: s, table: view.NewObjectTable(object.KindEvent, false, s.Style(&out)), shown: map[object.Ref]*object.Event{}}
	for _, count := range []int{1, 2, 1, 2} { // a restore brings the first occurrence back
		if err := feed.show(&object.Event{Meta: object.Meta{Kind: object.KindEvent, Name: "e"}, Spec: object.EventSpec{Reason: "pulled", Count: count}}); err != nil {
			t.Fatal(err)
		}
	}
	if strings.Count(out.String(), "REASON") != 1 || strings.Count(out.String(), "pulled") != 2 {
		t.Errorf("want one heading and two rows, got:\n%s", &out)
	}
}
