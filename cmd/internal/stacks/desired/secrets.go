package desired

import (
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/state"
	"github.com/berthdev/berth/planner"
)

// Secrets returns the plain values of the secrets that a plan writes, by digest.
func Secrets(p *object.Plan, values []plan.SecretValue) map[string]string {
	text := make(map[object.SecretAt]string, len(values))
	for _, x := range values {
		text[x.At] = x.Text
	}
	out := map[string]string{}
	for i := range p.Changes {
		secret, ok := p.Changes[i].After.Object.(object.Confidential)
		if !ok {
			continue
		}
		for key, value := range secret.SensitiveValues() {
			if plain, ok := text[object.SecretAt{Ref: secret.Ref(), Key: key}]; ok {
				out[value.Digest] = plain
			}
		}
	}
	return out
}

// Sealed returns the encrypted secrets that a restore writes, from the snapshot that it restores.
func Sealed(p *object.Plan, then *state.Snapshot) []object.SealedValue {
	want := p.Sensitives()
	var out []object.SealedValue
	for _, x := range p.Restore.Stacks {
		former := planner.FormerObjects(then, x.Stack)
		for i := range p.Changes {
			c := &p.Changes[i]
			secret, ok := former[c.Ref].(object.Confidential)
			if !ok || c.Stack() != x.Stack {
				continue
			}
			for key, value := range secret.SensitiveValues() {
				if slices.Contains(want, value.Digest) {
					out = append(out, object.SealedValue{At: object.SecretAt{Ref: c.Ref, Key: key}, Value: value})
				}
			}
		}
	}
	return out
}
