package lookup

import (
	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// StackWorkloads returns the newest revision and the workloads of a stack.
func StackWorkloads(s *cli.Session, cl *client.Client, stack *object.Stack) (newest *object.Revision, all []object.Workload, err error) {
	ref := object.Ref{Kind: object.KindRevision, Name: object.RevisionName(stack.Name, stack.Spec.Revision)}
	if newest, err = client.Get[*object.Revision](s.Ctx, cl, ref); err != nil {
		return nil, nil, err
	}
	for _, kind := range object.Workloads() {
		list, err := client.List[object.Workload](s.Ctx, cl, kind, client.ListOptions{Stack: stack.Name})
		if err != nil {
			return nil, nil, err
		}
		all = append(all, list...)
	}
	return newest, all, nil
}
