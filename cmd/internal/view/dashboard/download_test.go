package dashboard

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
)

func TestPodCardShowsItsDownload(t *testing.T) {
	s := newShop()
	s.pods[0].Status = object.PodStatus{Phase: object.PodStarting, Since: s.Now, Download: &object.Download{Image: "web:2", Done: 40, Total: 100}}
	var got podCard
	for _, card := range s.Cards() {
		if c, ok := card.(podCard); ok && c.Name == s.pods[0].Name {
			got = c
		}
	}
	if got.Status != "starting (image 40%)" || got.Health != healthStarting {
		t.Errorf("%+v", got)
	}
}
