// Package plan has the requests for plans that clients send to the masters. It knows objects, and
// nothing of a cluster's state: package planner makes the plans.
package plan

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
)

// Request asks the masters for a sealed plan with its forecast. Exactly one of the fields after
// Options is set, except that Environment goes together with Stacks.
type Request struct {
	Options   Options           `json:"options,omitzero"`
	Desired   *Desired          `json:"desired,omitempty"`   // a stack becomes what its configuration declares
	Stacks    []Desired         `json:"stacks,omitempty"`    // the same for several stacks, which roll in the order of their references and are reverted together
	Ownership *Desired          `json:"ownership,omitempty"` // only Moves, Removals and Imports: what a stack owns changes, but no specification
	Revision  *Revision         `json:"revision,omitempty"`  // a stack, or some of its objects, go back to a revision
	Restore   *Restore          `json:"restore,omitempty"`   // stacks go back to a snapshot of the cluster
	Operation *object.Operation `json:"operation,omitempty"` // drain, restart, scale, rebalance, or the loss of nodes

	Environment *Environment `json:"environment,omitempty"`
	Rollback    *Rollback    `json:"rollback,omitempty"` // several stacks go back together
}

// Options are common to all requests.
type Options struct {
	Guards   object.Guards      `json:"guards,omitzero"`
	Lifetime object.Duration    `json:"lifetime,omitempty"` // of the plan; 0: a week
	Explain  string             `json:"explain,omitempty"`  // a pod whose placement is to be explained: NAME or NAMESPACE/NAME
	Warnings object.Diagnostics `json:"warnings,omitempty"` // found by the client, for the plan
	// PinImages determines who resolves the tags of images: "cluster" (default), "auto" for
	// registries, too, or "off". Only clients can ask registries, since they have the credentials:
	// with "auto" the masters may answer with a Question first.
	PinImages  string                    `json:"pin_images,omitempty"`
	Registries map[string]RegistryAnswer `json:"registries,omitempty"` // by reference
	// Images prescribes digests, by image as configurations write it. The declared workloads are pinned
	// to them, also those that do not change otherwise, and the tags are not resolved. See Images.Promote.
	Images map[string]string `json:"images,omitempty"`
	// Builds are the images that the client can deliver, by reference as configurations write it.
	Builds map[string]Build `json:"builds,omitempty"`
	// Concessions apply to configurations and rollbacks.
	Concessions object.Concessions `json:"concessions,omitzero"`
	// Parallelism is how many independent stacks of a sequence may roll at a time. The default is one.
	Parallelism int `json:"parallelism,omitempty"`
}

// Question is the masters' answer if registries have to be asked before the plan can be made. The
// client sends the request again, with their answers.
type Question struct {
	New   []string `json:"new,omitempty"`   // references of images that the plan starts
	Known []string `json:"known,omitempty"` // of pinned images that stay: to see whether their tags have moved
	// Configs are the references whose answers should include the configuration.
	Configs []string `json:"configs,omitempty"`
}

// RegistryAnswer is the answer of an image's registry.
type RegistryAnswer struct {
	Digest string `json:"digest,omitempty"`
	Gone   bool   `json:"gone,omitempty"` // it has no such image
	Why    string `json:"why,omitempty"`  // there is no digest

	Config *object.ImageConfig `json:"config,omitempty"` // see Question.Configs
}

// Revision is an earlier state of a stack.
type Revision struct {
	Stack  string       `json:"stack"`
	Number int          `json:"number"`
	Only   []object.Ref `json:"only,omitempty"`   // the objects to roll back; empty: the whole stack
	Origin *Origin      `json:"origin,omitempty"` // set if Stack is only the name of a directory
	// Reverts undoes the rollback if it fails. Otherwise it pauses, and keeps what it has repaired.
	Reverts bool `json:"reverts,omitempty"`
}

// Restore is what a snapshot of the cluster has of some stacks.
type Restore struct {
	Snapshot object.RestoredFrom `json:"snapshot"`
	Stacks   []Former            `json:"stacks"`
}

// Former is the state of a stack in a snapshot. Target of Desired is its revision there.
type Former struct {
	Desired Desired `json:"desired"`
	Created uint64  `json:"created,omitempty"`  // state index of the stack's creation: a new stack of the same name has another
	LeftOut int     `json:"left_out,omitempty"` // a revision that had failed and is not restored
}

// Declared returns a copy of the request in which every object belongs to its stack; see Declare.
func (r *Request) Declared() *Request {
	out := r.Copy()
	for _, d := range out.Desires() {
		copied := false
		for i := range d.Objects {
			o := &d.Objects[i]
			if o.Object == nil || o.Object.Head().Stack != "" {
				continue
			}
			if !copied {
				d.Objects, copied = slices.Clone(d.Objects), true
				o = &d.Objects[i]
			}
			o.Object = Declare(o.Object, d.Stack, o.Address, o.DependsOn)
		}
	}
	return out
}

// Copy returns a copy of which the lists of objects can be replaced.
func (r *Request) Copy() *Request {
	out := *r
	out.Stacks = slices.Clone(r.Stacks)
	if r.Desired != nil {
		d := *r.Desired
		out.Desired = &d
	}
	if r.Restore != nil {
		x := *r.Restore
		x.Stacks = slices.Clone(x.Stacks)
		out.Restore = &x
	}
	return &out
}

// Configured returns the desired states that come from configurations, which can be changed.
func (r *Request) Configured() (out []*Desired) {
	if r.Desired != nil {
		out = append(out, r.Desired)
	}
	for i := range r.Stacks {
		out = append(out, &r.Stacks[i])
	}
	return out
}

// Desires returns the desired states of all stacks of the request, which can be changed.
func (r *Request) Desires() []*Desired {
	if r.Restore == nil {
		return r.Configured()
	}
	out := make([]*Desired, len(r.Restore.Stacks))
	for i := range out {
		out[i] = &r.Restore.Stacks[i].Desired
	}
	return out
}
