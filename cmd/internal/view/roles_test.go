package view

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

func TestRoleColumn(t *testing.T) {
	pod := func(set, index string, s object.PodStatus) object.Object {
		return &object.Pod{Meta: object.Meta{Kind: object.KindPod, Name: set + index, Owner: object.Ref{Name: set}}, Status: s}
	}
	for want, list := range map[string][]object.Object{
		"ROLE primary replica superseded - -": {
			pod("db", "0", object.PodStatus{Ready: true, Primary: true, PrimaryIndex: 7}),
			pod("db", "1", object.PodStatus{Ready: true}),
			pod("db", "2", object.PodStatus{Ready: true, Primary: true, Superseded: true}),
			pod("db", "3", object.PodStatus{}),
			pod("web", "0", object.PodStatus{Ready: true}),
		},
		"ROLE replica": {&object.Service{Meta: object.Meta{Kind: object.KindService}, Spec: object.ServiceSpec{Role: object.ServiceRoleReplica}}},
	} {
		var out strings.Builder
		if err := Table(&out, list[0].Ref().Kind, list, false, time.Now(), display.Options{}); err != nil {
			t.Fatal(err)
		}
		var last []string
		for line := range strings.Lines(out.String()) {
			cells := strings.Fields(line)
			last = append(last, cells[len(cells)-1])
		}
		if strings.Join(last, " ") != want {
			t.Errorf("the last column is not %q:\n%s", want, &out)
		}
	}
}
