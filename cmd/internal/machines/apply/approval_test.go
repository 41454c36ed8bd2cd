package apply

import (
	"testing"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
)

func TestDrainStaysWithinThePlan(t *testing.T) {
	ref := func(kind object.Kind, name string) object.Ref {
		return object.Ref{Kind: kind, Namespace: "shop", Name: name}
	}
	db, queue, web := ref(object.KindStatefulSet, "db"), ref(object.KindStatefulSet, "queue"), ref(object.KindDeployment, "web")
	data, service := ref(object.KindVolume, "data"), ref(object.KindService, "db")
	p := &machines.Plan{Steps: []machines.Step{
		{Kind: machines.StepDrain, Machine: "a", Impact: machines.Impact{Ingress: true, Pauses: []machines.Pause{{Ref: db}}}},
		{Kind: machines.StepDrain, Machine: "b", Impact: machines.Impact{Pauses: []machines.Pause{{Ref: queue, Ready: 1}, {Ref: data}}}},
	}}
	outage := func(o object.DrainOutage) object.Forecast { return object.Forecast{Outages: object.DrainOutages{o}} }
	move := func(volume object.Ref) object.Forecast {
		return object.Forecast{Moves: []object.MoveForecast{{Volume: volume, Pause: 1}}, Gaps: []object.Gap{{Ref: service}}}
	}
	for name, c := range map[string]struct {
		forecast object.Forecast
		approved bool
	}{
		"shown pause":             {outage(object.DrainOutage{Workload: queue, Ready: 1}), true},
		"pause of another step":   {outage(object.DrainOutage{Workload: db}), true},
		"shown move":              {move(data), true},
		"fewer pods than shown":   {outage(object.DrainOutage{Workload: queue}), false},
		"another workload":        {outage(object.DrainOutage{Workload: web}), false},
		"last ingress node":       {outage(object.DrainOutage{NoNode: true}), false},
		"majority of the masters": {outage(object.DrainOutage{Masters: true}), false},
		"new volume":              {move(ref(object.KindVolume, "new")), false},
		"gap of a service":        {object.Forecast{Gaps: []object.Gap{{Ref: service}}}, false},
	} {
		if added := unapprovedPauses(p, &p.Steps[1], &c.forecast); (len(added) == 0) != c.approved {
			t.Errorf("%s: the unapproved pauses are %q", name, added)
		}
	}
	if len(unapprovedOutages(p, &p.Steps[0], object.DrainOutages{{InRotation: true}})) == 0 {
		t.Error("an approved outage skips the wait for load balancers")
	}
}
