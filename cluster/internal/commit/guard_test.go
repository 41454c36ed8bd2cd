package commit

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/rights"
	"github.com/berthdev/berth/cluster/state"
)

func TestBreachesDoNotNameUnreadableServices(t *testing.T) {
	service := &object.Service{Meta: object.Meta{Kind: object.KindService, Namespace: "merger", Name: "ledger"}}
	v := state.Load(1, []object.Object{service}).Snapshot()
	may := rights.NewView(rights.Who{Name: "dev", Role: object.RoleUser}, v, rights.NewGrants(nil), time.Unix(0, 0), false)
	var guards object.Guards
	if err := json.Unmarshal([]byte(`{"min_ready": "50%"}`), &guards); err != nil {
		t.Fatal(err)
	}
	found := breaches(v, may, &object.Plan{}, &object.Forecast{Outcome: "healthy", Gaps: []object.Gap{{Ref: service.Ref()}}}, guards)
	if len(found) != 1 || !strings.HasPrefix(found[0].Message, "service.(unreadable) would have no ready pod") {
		t.Errorf("want one breach without the namespace and name of the service, got %+v", found)
	}
}
