package dashboard

import (
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/problem"
)

func TestOverdueRevisionIsAProblem(t *testing.T) {
	for _, c := range []struct {
		name          string
		open, planned time.Duration
		want          bool
	}{
		{"slightly late", 2 * time.Minute, 10 * time.Second, false},
		{"long overdue", 10 * time.Minute, 10 * time.Second, true},
		{"planned to take long", 10 * time.Minute, time.Hour, false},
	} {
		s := newShop()
		s.revision.Spec.Duration = object.Duration(c.planned)
		s.revision.Status = object.RevisionStatus{Phase: object.RevisionRunning, Wave: 1, Since: s.Now.Add(-c.open)}
		if text := s.problemsText(); strings.Contains(text, "Revision 2 of shop is taking much longer than planned") != c.want {
			t.Errorf("%s: the problems are %q", c.name, text)
		}
	}
}

func TestRevisionCardsNameTheNamespace(t *testing.T) {
	s := newShop()
	web := object.Ref{Kind: object.KindDeployment, Namespace: "prod", Name: "web"}
	s.revision.Spec.Changes[0].Ref = web
	s.revision.Status = object.RevisionStatus{Phase: object.RevisionPaused, Wave: 1, Object: web}
	const want = "deployment.web in prod"
	cards := s.Cards()
	if title := cards["problem/"+s.revision.Ref().String()].(problem.Problem).Title; !strings.Contains(title, want) {
		t.Errorf("the problem's title is %q, without %q", title, want)
	}
	if title := cards["rollout/shop"].(rolloutCard).Waves[0].Rows[0].Title; title != want {
		t.Errorf("the rollout's row is %q, want %q", title, want)
	}
}
