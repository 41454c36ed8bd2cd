package stacks

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

// Absent describes the stacks that are not evaluated, although the cluster may have them.
type Absent struct {
	// Disabled are the names of the stacks with enabled = false. They have no outputs.
	Disabled []string
	// Gone reports whether the plan destroys a stack that is not evaluated. It may be nil.
	Gone func(stack string) bool
}

// isDisabled reports whether a stack is disabled, and no other directory takes its place.
func (l *loader) isDisabled(stack string) bool {
	return l.named[stack] == nil && slices.Contains(l.absent.Disabled, stack)
}

// checkStays returns the error of an empty cluster for an object of a stack that is gone.
func (l *loader) checkStays(ref object.Ref, stack string) error {
	released := ref.Kind == object.KindNode || ref.Kind == object.KindNetwork // a destroy does not delete these
	if released || stack == "" || l.named[stack] != nil || l.absent.Gone == nil || !l.absent.Gone(stack) {
		return nil
	}
	return &object.Error{Code: object.CodeNotFound, Message: ref.Address() + " does not exist after this plan",
		Hint: "This plan destroys the stack " + stack + ". Keep that stack, or remove what refers to it."}
}

// remaining returns an object that none of the stacks declares, unless the plan destroys it.
func (l *loader) remaining(by *entry, ref object.Ref) (object.Object, error) {
	if ref.Kind == object.KindStack && l.isDisabled(ref.Name) {
		return &object.Stack{Meta: object.Meta{Kind: ref.Kind, Name: ref.Name}}, nil
	}
	o, err := by.current(ref)
	if err != nil {
		return nil, err
	}
	stack := o.Head().Stack
	if ref.Kind == object.KindStack {
		stack = ref.Name
	} else if made := o.Head().Instance; !made.IsZero() && l.declarerOf(made) != nil {
		return o, nil // it moves with its instance
	}
	if err := l.checkStays(ref, stack); err != nil {
		return nil, err
	}
	return o, nil
}

// remainingType is remaining for a resource type.
func (l *loader) remainingType(by *entry, name string) (hcl.FetchedType, error) {
	t, err := by.currentType(name)
	if err == nil {
		err = l.checkStays(t.Ref(), t.Stack)
	}
	return t, err
}
