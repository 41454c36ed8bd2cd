package machineview

import (
	"io"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/machines"
	"github.com/berthdev/berth/cmd/internal/view/display"
	"github.com/berthdev/berth/cmd/internal/view/planview"
)

// Markdown prints a plan as a comment on a pull request.
func Markdown(w io.Writer, plan *machines.Plan) error { return document(plan).Markdown(w) }

// Annotations prints the findings and the summary of a plan as workflow commands of GitHub Actions.
func Annotations(w io.Writer, plan *machines.Plan) error { return document(plan).Annotations(w) }

// NewPage returns the HTML page of a plan. saved is the file to which the plan was saved, or empty.
func NewPage(plan *machines.Plan, saved string) *planview.Page { return document(plan).Page(saved) }

func document(plan *machines.Plan) *planview.Document {
	d := &planview.Document{
		Title:     "Plan of the machines",
		Sentence:  Summary(plan),
		ClusterID: plan.ClusterID,
		Findings:  slices.Concat(plan.Refusals, plan.Warnings),
	}
	if len(plan.Steps)+len(plan.Deferred) > 0 {
		d.Steps = func(p *display.Printer) { printSteps(p, plan, "") } // a diff has its symbols in the first column
	}
	return d
}

// jsonPlan uses the names of a stack's plan where the meaning is the same.
type jsonPlan struct {
	Format      string             `json:"format_version"`
	Cluster     jsonCluster        `json:"cluster,omitzero"`
	Version     string             `json:"version"`
	Applyable   bool               `json:"applyable"`
	Complete    bool               `json:"complete"`
	Errored     bool               `json:"errored"`
	Outage      bool               `json:"outage"`
	Summary     counts             `json:"summary"`
	Steps       []machines.Step    `json:"steps"`
	Deferred    []machines.Step    `json:"deferred_steps,omitempty"`
	Unreachable []string           `json:"unreachable,omitempty"`
	Findings    object.Diagnostics `json:"findings,omitempty"`
}

type jsonCluster struct {
	ID string `json:"id"`
}

// JSON prints a plan with each of its steps.
func JSON(w io.Writer, plan *machines.Plan) error {
	refused := len(plan.Refusals) > 0
	return display.JSON(w, jsonPlan{
		Format:      "1.0",
		Cluster:     jsonCluster{ID: plan.ClusterID},
		Version:     plan.Version,
		Applyable:   len(plan.Steps) > 0,
		Complete:    !refused && !plan.Partial && len(plan.Unreachable) == 0,
		Errored:     refused,
		Outage:      plan.Outage(),
		Summary:     count(plan),
		Steps:       published(plan.Steps),
		Deferred:    published(plan.Deferred),
		Unreachable: plan.Unreachable,
		Findings:    planview.Published(slices.Concat(plan.Refusals, plan.Warnings)),
	})
}

// published returns steps without the credentials that URLs in their flags may have.
func published(steps []machines.Step) []machines.Step {
	hide := func(flags []string) []string {
		flags = slices.Clone(flags)
		for i := range flags {
			flags[i] = object.HideCredentials(flags[i])
		}
		return flags
	}
	out := []machines.Step{}
	for _, s := range steps {
		s.Flags, s.FromFlags = hide(s.Flags), hide(s.FromFlags)
		out = append(out, s)
	}
	return out
}
