package stacks

import (
	"maps"
	"reflect"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl"
)

// current returns an object of the cluster.
func (e *entry) current(ref object.Ref) (object.Object, error) {
	if e.Options.Read == nil {
		return nil, hcl.NotKnown{}
	}
	return e.Options.Read(ref)
}

// currentType returns a resource type that none of the stacks declares.
func (e *entry) currentType(name string) (hcl.FetchedType, error) {
	if e.Options.Types == nil {
		return hcl.FetchedType{}, object.Errorf(object.CodeNotFound, object.Ref{}, "there is no type %q", name)
	}
	return e.Options.Types(name)
}

// sketch evaluates the stack as far as it can be without data blocks and prompts, with the given resource types
// beside those of the cluster. It returns nil after errors.
func (e *entry) sketch(types map[string]*object.ResourceType) *hcl.Configuration {
	if e.config != nil {
		return e.config
	}
	o := e.Options
	o.Read, o.Declared, o.Service, o.Choose, o.Input, o.Unset = nil, nil, nil, nil, nil, true
	o.Types = func(name string) (hcl.FetchedType, error) {
		if t := types[name]; t != nil {
			return hcl.FetchedType{ResourceType: t}, nil
		}
		return e.currentType(name)
	}
	config, _ := hcl.Load(e.Dir, o) // the full evaluation reports the errors
	return config
}

// plannedStack returns the stack with the outputs that it is about to have.
func (e *entry) plannedStack() *object.Stack {
	outputs := maps.Clone(e.config.Outputs)
	for _, name := range e.config.UnknownOutputs {
		outputs[name] = object.Output{Value: hcl.NotKnown{}}
	}
	return &object.Stack{Meta: object.Meta{Kind: object.KindStack, Name: e.Name}, Spec: object.StackSpec{Outputs: outputs}}
}

// position returns where an object is among those that the stack declares.
func (e *entry) position(ref object.Ref) (int, bool) {
	if e.objects == nil {
		e.objects = make(map[object.Ref]int, len(e.config.Objects))
		for i, x := range e.config.Objects {
			e.objects[x.Object.Ref()] = i
		}
	}
	i, ok := e.objects[ref]
	return i, ok
}

// plannedObject returns an object as the stack is about to write it, with the version and the status that it has
// now, and without the values of secrets. A service gets its address at this point if it has none.
func (e *entry) plannedObject(i int) (object.Object, error) {
	declared := &e.config.Objects[i].Object
	var now object.Object
	err := error(&object.Error{Code: object.CodeNotFound})
	if !e.New {
		now, err = e.current((*declared).Ref())
	}
	if err != nil && !object.IsCode(err, object.CodeNotFound) {
		return nil, err
	}
	o := object.WithoutSealed(*declared).Clone()
	if err == nil {
		object.KeepAssigned(o, now)
		o.Head().Version = now.Head().Version
		if status := o.StatusPtr(); status != nil {
			reflect.ValueOf(status).Elem().Set(reflect.ValueOf(now.StatusPtr()).Elem())
		}
	}
	if service, ok := o.(*object.Service); ok {
		if a, err := e.Options.Choose(service); err != nil {
			return nil, err
		} else if a != nil {
			o = a.To(service)
			object.KeepAssigned(*declared, o)
		}
	}
	return o, nil
}
