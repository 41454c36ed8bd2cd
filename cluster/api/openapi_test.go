package api

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/danielgtaylor/huma/v2"

	"github.com/berthdev/berth/cluster/object"
)

func TestSchemasHaveTypes(t *testing.T) {
	r := registry{huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer)}
	schemaBuilder{r}.of(reflect.TypeFor[object.Plan]())
	describeComponents(r)
	text, err := json.Marshal(r)
	if err != nil {
		t.Fatal(err)
	}
	var components map[string]struct {
		Type       string                    `json:"type"`
		Properties map[string]map[string]any `json:"properties"`
	}
	if err := json.Unmarshal(text, &components); err != nil {
		t.Fatal(err)
	}
	if len(components) < 100 {
		t.Errorf("only %d types are described", len(components))
	}
	anyValue := map[string]bool{"FieldDiff.before": true, "FieldDiff.after": true, "Output.value": true, "OutputChange.before": true, "OutputChange.after": true}
	for name, c := range components {
		if c.Type != "object" {
			t.Errorf("%s has the type %q", name, c.Type)
		}
		for field, s := range c.Properties {
			if field == "" || field == "-" {
				t.Errorf("%s has a property %q, which JSON does not", name, field)
			}
			if len(s) == 0 && !anyValue[name+"."+field] {
				t.Errorf("%s.%s has no type", name, field)
			}
		}
	}
	if s := components["Guards"].Properties["max_moved"]; s["type"] != "integer" {
		t.Errorf("Guards.max_moved is %v", s)
	}
	if s := components["Drift"].Properties["path"]; s["type"] != "string" {
		t.Errorf("Drift lacks what it embeds: path is %v", s)
	}
	if s := components["IngressTLS"].Properties["redirect"]; s["default"] != true {
		t.Errorf("the default of a boolean is %#v", s["default"])
	}
}
