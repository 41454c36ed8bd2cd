package machines

import (
	"encoding/json"
	"testing"
	"time"
)

func TestApprovalOfARestore(t *testing.T) {
	const origin = `"origin": {"from": "backup", "time": "2027-01-01T03:00:00Z"}`
	night := time.Date(2027, 1, 1, 3, 0, 0, 0, time.UTC)
	restored := Volume{Origin: Origin{From: "backup", Time: night}, Source: "the backup"}
	older, doubtful := restored, restored
	older.Origin.Time = night.Add(-time.Hour)
	doubtful.Unconfirmed = "the store is unreachable"

	for name, c := range map[string]struct {
		saved string
		now   Volume
		want  bool
	}{
		"other wording":                {origin + `, "source": "a copy"`, restored, true},
		"other wording of a doubt":     {origin + `, "unconfirmed": "timeout"`, doubtful, true},
		"an older backup":              {origin, older, false},
		"a new doubt":                  {origin, doubtful, false},
		"the backup is gone":           {origin, Volume{}, false},
		"an approved loss":             {"", Volume{}, true},
		"format 5":                     {`"source": "the backup"`, restored, true},
		"format 5, the backup is gone": {`"source": "the backup"`, Volume{}, false},
	} {
		var approved []Volume
		if err := json.Unmarshal([]byte("[{"+c.saved+"}]"), &approved); err != nil {
			t.Fatal(err)
		}
		if got := c.now.ApprovedBy(approved); got != c.want {
			t.Errorf("%s: approved is %t", name, got)
		}
	}
}
