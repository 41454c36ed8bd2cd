package view

import (
	"errors"
	"io"
	"testing"
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/internal/viewtest"
)

// The views show the number that autoscaling has chosen. The text of a query's error cannot pass for another fact.
func TestAutoscaledWorkload(t *testing.T) {
	d := viewtest.Deployment("web:1", 2)
	d.Spec.Autoscale = &object.Autoscale{Min: 2, Max: 20, CPU: 70}
	d.Status = object.DeploymentStatus{Phase: object.RolloutStable, Ready: 6, Updated: 6, Available: 6, Scale: &object.ScaleStatus{
		Replicas: 6, From: 2, At: viewtest.Now.Add(-3 * time.Minute), Reason: "cpu is at 190% of the request, and the target is 70%",
		Problem: "prometheus.queue: bad \x1b[2Jquery\nName: other",
		Readings: []object.ScaleReading{
			{Target: "cpu", Replicas: 6, Text: "cpu is at 190% of the request, and the target is 70%"},
			{Target: "prometheus.queue", Replicas: 2, Text: "prometheus.queue is unknown"},
		},
	}}
	viewtest.Golden(t, "autoscaled.txt", func(w io.Writer) error {
		return errors.Join(
			Table(w, object.KindDeployment, []object.Object{d}, false, viewtest.Now, display.Options{Wide: true}),
			Facts(w, Description{Object: d, Now: viewtest.Now}, display.Options{}),
			Autoscaling(w, d, nil, viewtest.Now, display.Options{}))
	})
}
