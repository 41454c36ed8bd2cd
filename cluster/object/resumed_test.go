package object

import (
	"testing"
	"time"
)

func TestRetentionRestartsButDoesNotGrow(t *testing.T) {
	const retain = 72 * time.Hour
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	x := &PersistentVolume{Spec: PersistentVolumeSpec{Destroyed: now, Until: now.Add(retain)}}
	for range 3 {
		now = now.Add(time.Hour)
		if x = Resumed(x, now).(*PersistentVolume); x.Spec.Until.Sub(now) != retain {
			t.Errorf("the data is kept for %s", x.Spec.Until.Sub(now))
		}
	}
}
