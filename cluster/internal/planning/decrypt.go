package planning

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/composed"
	"github.com/berthdev/berth/cluster/internal/brief"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cluster/seal"
)

// maxEncrypted is the number of encrypted values that one request may have. Each costs a key exchange.
const maxEncrypted = 10_000

// decryptRequest adds the plain texts to the encrypted values of a request. They stay in memory: no
// encoding writes them, and the planner withholds them from resource types that are not applied.
func (s *Service) decryptRequest(req *plan.Request) error {
	var objects []*plan.Object
	count := 0
	for _, d := range req.Desires() {
		for _, x := range d.Secrets {
			if err := seal.RefuseCiphertext(x.At.Ref, x.At.Key, x.Text); err != nil {
				return err
			}
		}
		for i := range d.Objects {
			before := count
			if secret, ok := d.Objects[i].Object.(object.Confidential); ok {
				for key, v := range secret.SensitiveValues() {
					text, _ := v.Reveal()
					if err := seal.RefuseCiphertext(secret.Ref(), key, text); err != nil {
						return err
					}
					if v.Encrypted != "" {
						count += partsOf(secret, key, v.Encrypted)
					}
				}
			}
			if count > before {
				objects = append(objects, &d.Objects[i])
			}
		}
	}
	if count > maxEncrypted {
		return &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("the plan has %d encrypted values, and may have %d", count, maxEncrypted), Hint: "Plan fewer stacks at once."}
	}
	wrong := make([]object.Diagnostics, len(objects))
	if err := s.Each(len(objects), func(i int) error { wrong[i] = s.decryptObject(objects[i]); return nil }); err != nil {
		return err
	}
	if found := slices.Concat(wrong...); len(found) > 0 {
		return &object.Error{Code: object.CodeInvalid, Message: "the configuration has encrypted values that these masters cannot use", Diagnostics: found}
	}
	return nil
}

// partsOf returns the number of key exchanges that an encrypted value costs.
func partsOf(o object.Confidential, key, text string) int {
	if secret, ok := o.(*object.Secret); ok {
		parts, _ := composed.Parse(secret, key, text) // decryptObject reports the error
		return max(1, len(parts))
	}
	return max(1, strings.Count(text, `"`)/2) // the variable of an instance is JSON, with any number of strings
}

// decryptObject replaces a declared object by one with the plain texts and digests of its encrypted values.
func (s *Service) decryptObject(o *plan.Object) (found object.Diagnostics) {
	secret := o.Object.(object.Confidential)
	o.Object = secret.ReplaceSensitive(func(key string, v object.Sensitive) object.Sensitive {
		if v.Encrypted == "" {
			return v
		}
		text, err := s.Keys.Decrypt(secret, key)
		whole := true
		if x, ok := secret.(*object.Secret); ok && err == nil {
			v.Encrypted, whole, err = s.Keys.Conceal(x, key)
		}
		if e := new(object.Error); errors.As(err, &e) {
			found = append(found, object.Diagnostic{Severity: object.SeverityError, Summary: "Cannot decrypt a value", Address: o.Address, Range: o.Range,
				Detail: "In " + brief.Quote(secret.Ref().Address()) + ", " + e.Message + "."})
			return v
		}
		if !whole { // the planner's findings about a text that the author has arranged could show the values in it
			return object.Sensitive{Digest: s.Keys.Digest(text), Encrypted: v.Encrypted}
		}
		plain := object.NewSensitive(text).WithDigest(s.Keys.Digest(text))
		plain.Encrypted = v.Encrypted
		return plain
	})
	return found
}
