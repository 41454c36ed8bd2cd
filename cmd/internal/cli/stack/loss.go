package stack

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// PlanNodeLossCmd is `berth plan node-loss`.
type PlanNodeLossCmd struct {
	Nodes     *string          `arg:"" optional:"" complete:"node" help:"Machines that fail together: NAME, NAME,NAME or zone=ZONE. A name is that of a node or a master. Default: each machine in turn."`
	Zones     bool             `help:"Also try the loss of each zone."`
	MaxOutage *object.Duration `placeholder:"DURATION" help:"Exit with 5 unless every site and service is unaffected or back within this time."`
	Namespace string           `short:"n" placeholder:"NAME" help:"Report only on this namespace, for example to leave out staging. Default: all namespaces."`
	PlanFormat
	ExplainFlag
	DetailedExitcode bool `group:"output" help:"Exit with 0 if there are no changes, 1 on an error, and 2 if there are changes."`
}

// Run forecasts what clients see after a power cut.
func (c *PlanNodeLossCmd) Run(s *cli.Session) error {
	if c.Nodes == nil && c.Explain != "" {
		return &object.Error{Code: object.CodeInvalid, Message: "--explain needs one loss to explain", Hint: "Name a node."}
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	o := object.Operation{Name: object.OperationNodeLoss, On: []object.Ref{}, Loss: &object.LossOptions{Zones: c.Zones, MaxOutage: c.MaxOutage, Namespace: c.Namespace}}
	if c.Nodes != nil {
		for name := range strings.SplitSeq(*c.Nodes, ",") {
			if err := addMachines(s, cl, &o, strings.TrimSpace(name)); err != nil {
				return err
			}
		}
	}
	return planOperation(s, cl, o, PlanOutput{PlanFormat: c.PlanFormat, DetailedExitcode: c.DetailedExitcode}, plan.Options{Explain: c.Explain})
}

// addMachines adds a node, a master or the nodes of a zone to a loss.
func addMachines(s *cli.Session, cl *client.Client, o *object.Operation, name string) error {
	if key, value, isLabel := strings.Cut(name, "="); name == "" || isLabel && (key != "zone" || value == "") {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("%q names neither a machine nor a zone", name),
			Hint: "Write NAME, NAME,NAME or zone=ZONE. Without an argument, each machine is tried in turn."}
	}
	nodes, err := namedNodes(s, cl, name)
	for _, n := range nodes {
		if !slices.Contains(o.On, n) {
			o.On = append(o.On, n)
		}
	}
	if !object.IsCode(err, object.CodeNotFound) {
		return err
	}
	masters, listErr := cl.Masters(s.Ctx)
	if listErr != nil {
		return errors.Join(err, listErr)
	}
	if !slices.ContainsFunc(masters, func(m object.Master) bool { return m.Name == name }) {
		return err
	}
	o.Loss.Masters = append(o.Loss.Masters, name)
	return nil
}
