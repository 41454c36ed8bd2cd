package evaluator

import (
	"time"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
)

// A master and its child are the same program. They exchange one line of JSON for each call and reply.

// operation is what a call asks for.
type operation string

const (
	checkType   operation = "check-type"
	expand      operation = "expand"
	preview     operation = "preview"
	checkPolicy operation = "check-policy"
	judge       operation = "judge"
)

// Exit codes of a child that has reached a limit. The Go runtime uses 2.
const (
	exitTime   = 10
	exitMemory = 11
)

type call struct {
	Do operation

	Time    time.Duration // of processor time
	Memory  object.Bytes
	Objects int // that one instance may make

	// TypeSlot names a resource type among those that the child keeps. Type is set when it is new there.
	TypeSlot int
	Type     *object.ResourceType `json:",omitempty"`
	Instance *withSecrets         `json:",omitempty"`

	Policies []*object.Policy `json:",omitempty"`
	Plan     *object.Plan     `json:",omitempty"`
	Author   string           `json:",omitempty"`
}

type reply struct {
	Took   time.Duration // of processor time
	Memory object.Bytes  // that the child has now

	Diagnostics object.Diagnostics      `json:",omitempty"`
	Objects     []madeObject            `json:",omitempty"`
	Outputs     map[string]object.Value `json:",omitempty"`
	Verdicts    []object.PolicyVerdict  `json:",omitempty"`
}

// withSecrets is an object with the plain values that its own encoding leaves out.
type withSecrets struct {
	Object object.Any
	Values map[string][]byte `json:",omitempty"`
}

func packed(o object.Object) *withSecrets {
	out := &withSecrets{Object: object.Any{Object: o}}
	if secret, ok := o.(object.Confidential); ok {
		out.Values = map[string][]byte{}
		for key, value := range secret.SensitiveValues() {
			if text, ok := value.Reveal(); ok {
				out.Values[key] = []byte(text)
			}
		}
	}
	return out
}

func (w *withSecrets) unpacked() object.Object {
	secret, ok := w.Object.Object.(object.Confidential)
	if !ok {
		return w.Object.Object
	}
	return secret.ReplaceSensitive(func(key string, value object.Sensitive) object.Sensitive {
		if text, ok := w.Values[key]; ok {
			return object.NewSensitive(string(text)).WithDigest(value.Digest)
		}
		return value
	})
}

// madeObject is a plan.Object of an expansion.
type madeObject struct {
	Object     *withSecrets
	Address    string
	DependsOn  []object.Ref `json:",omitempty"`
	Ignore     []string     `json:",omitempty"`
	NoReplicas bool         `json:",omitempty"`
}

func (r *reply) setExpansion(x plan.Expansion) {
	r.Outputs = x.Outputs
	for _, o := range x.Objects {
		r.Objects = append(r.Objects, madeObject{Object: packed(o.Object), Address: o.Address, DependsOn: o.DependsOn, Ignore: o.Ignore, NoReplicas: o.NoReplicas})
	}
}

func (r *reply) expansion() plan.Expansion {
	x := plan.Expansion{Outputs: r.Outputs}
	if x.Outputs == nil {
		x.Outputs = map[string]object.Value{}
	}
	for _, o := range r.Objects {
		x.Objects = append(x.Objects, plan.Object{Object: o.Object.unpacked(), Address: o.Address, DependsOn: o.DependsOn, Ignore: o.Ignore, NoReplicas: o.NoReplicas})
	}
	return x
}
