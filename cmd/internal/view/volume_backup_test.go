package view

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

func TestVolumesShowTheAgeOfTheirBackups(t *testing.T) {
	at := time.Unix(1e9, 0)
	saved := &object.PersistentVolume{Meta: object.Meta{Kind: object.KindVolume, Namespace: "shop", Name: "saved", CreatedAt: at}}
	never := *saved
	saved.Status.Backup = &object.BackupCopy{Volume: saved.Ref(), Time: at.Add(-3 * time.Hour)}
	var out strings.Builder
	err := Volumes(&out, []*object.PersistentVolume{saved, &never}, nil, false, at, display.Options{})
	if err != nil || !regexp.MustCompile(`AGE +BACKUP\n.* 3h\w*\n.* -\n`).MatchString(out.String()) {
		t.Errorf("%v\n%s", err, &out)
	}
}
