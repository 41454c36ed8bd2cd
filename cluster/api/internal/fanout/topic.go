package fanout

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/state"
)

// Field is a property of objects by which a Topic selects them.
type Field uint8

// The fields. Node is the node of a pod, or one that has data of a volume.
const (
	All Field = iota
	Namespace
	Name
	Stack
	Node
)

// Topic selects the objects of a kind whose field has a value. The instances of all resource types have the
// kind object.KindResource. An event belongs to a topic if its object does, before or after the change.
type Topic struct {
	Kind  object.Kind
	Field Field
	Value string // empty for All
}

// topicsOf appends the topics of an event to a list. It may append a topic more than once.
func topicsOf(list []Topic, e *state.Event) []Topic {
	kind := e.Ref.Kind.Base()
	list = append(list, Topic{kind, All, ""}, Topic{kind, Namespace, e.Ref.Namespace}, Topic{kind, Name, e.Ref.Name})
	for _, o := range [...]object.Object{e.Before, e.After} {
		switch x := o.(type) {
		case nil:
			continue
		case *object.Pod:
			list = append(list, Topic{kind, Node, x.Spec.Node})
		case *object.ImagePull:
			list = append(list, Topic{kind, Node, x.Spec.Node})
		case *object.PersistentVolume:
			if list = append(list, Topic{kind, Node, x.Spec.Node}); x.Moving() {
				list = append(list, Topic{kind, Node, x.Spec.Move.Spare().Node})
			}
		}
		list = append(list, Topic{kind, Stack, o.Head().Stack})
	}
	return list
}

// selectEvents returns the events after an index that belong to one of the topics.
func selectEvents(events []state.Event, after uint64, topics []Topic) (out []*state.Event) {
	var own []Topic
	for i := range events {
		own = topicsOf(own[:0], &events[i])
		if events[i].Index > after && slices.ContainsFunc(own, func(t Topic) bool { return slices.Contains(topics, t) }) {
			out = append(out, &events[i])
		}
	}
	return out
}
