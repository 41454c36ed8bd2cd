package api

import (
	"encoding/json"
	"maps"
	"net/http"
	"reflect"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/object/schema"
)

var errorResponse = &huma.Response{
	Description: "An error. The code is for programs, message and hint are for people.",
	Content:     map[string]*huma.MediaType{"application/json": {Schema: &huma.Schema{Ref: "#/components/schemas/Failure"}}},
}

func answers(schema *huma.Schema) map[string]*huma.Response {
	return map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{"application/json": {Schema: schema}}}}
}

func schemaName(k object.Kind) string { return reflect.TypeOf(mustNew(k)).Elem().Name() }

// mustNew is for the kinds of object.Kinds, which exist.
func mustNew(k object.Kind) object.Object {
	info, _ := object.Info(k)
	return info.New()
}

// describeComponents adds a schema for each kind, made from the same tags as the language, and fills in those
// of the structs that the routes refer to. They take megabytes, so that waits until the document is asked for.
func describeComponents(r huma.Registry) {
	b := schemaBuilder{r}
	for _, k := range object.Kinds() {
		s := b.object(reflect.TypeOf(k.New()).Elem())
		s.Extensions["description"] = k.Doc
		r.Map()[schemaName(k.Kind)] = s
	}
	for more := true; more; {
		more = false
		for name, s := range maps.Clone(r.Map()) {
			if t, pending := s.Extensions[pendingType].(reflect.Type); pending {
				r.Map()[name], more = b.object(t), true
			}
		}
	}
}

// pendingType is the extension in which a component has its Go type until it is described.
const pendingType = "x-pending"

// registry describes every struct by schemaBuilder, and leaves to huma what is its own: parameters.
type registry struct{ huma.Registry }

// MarshalJSON writes the components.
func (r registry) MarshalJSON() ([]byte, error) { return json.Marshal(r.Map()) }

// Schema returns the schema of a type to huma.
func (r registry) Schema(t reflect.Type, allowRef bool, hint string) *huma.Schema {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() == reflect.Struct && !t.Implements(reflect.TypeFor[huma.SchemaProvider]()) {
		return schemaBuilder(r).of(t)
	}
	return r.Registry.Schema(t, allowRef, hint)
}

// schemaBuilder adds the structs that it meets to the components of the document.
type schemaBuilder struct{ huma.Registry }

// of returns the schema of a type; that of a struct is a reference to the components.
func (b schemaBuilder) of(t reflect.Type) *huma.Schema {
	return asHuma(schema.Values{Struct: b.component}.Of(t))
}

// object returns the schema of a struct in full.
func (b schemaBuilder) object(t reflect.Type) *huma.Schema {
	return asHuma(schema.Values{Struct: b.component}.Object(t))
}

// component returns a reference to a struct, which it adds if it is missing.
func (b schemaBuilder) component(t reflect.Type) map[string]any {
	switch {
	case t == anyType || t == reflect.TypeFor[object.Object]():
		var kinds []map[string]any
		for _, k := range object.Kinds() {
			kinds = append(kinds, refTo(schemaName(k.Kind)))
		}
		return map[string]any{"description": "An object; meta.kind says of which kind.", "oneOf": kinds}
	case t.Kind() == reflect.Interface:
		return map[string]any{} // any value
	}
	name := strings.ToUpper(t.Name()[:1]) + t.Name()[1:]
	if _, ok := b.Map()[name]; !ok {
		b.Map()[name] = &huma.Schema{Extensions: map[string]any{pendingType: t}}
	}
	return refTo(name)
}

func refTo(component string) map[string]any {
	return map[string]any{"$ref": "#/components/schemas/" + component}
}

// asHuma returns a schema as huma writes it into the document.
func asHuma(s map[string]any) *huma.Schema {
	if ref, ok := s["$ref"].(string); ok {
		return &huma.Schema{Ref: ref}
	}
	return &huma.Schema{Extensions: s}
}

func (s *Server) getOpenAPI(w http.ResponseWriter, r *http.Request) error {
	document, err := s.openapi()
	if err != nil {
		return err
	}
	w.Header().Set("Content-Type", "application/openapi+json")
	if strings.Contains(r.Header.Get("Accept"), "text/html") {
		w.Header().Set("Content-Type", "application/json") // browsers show it
	}
	_, _ = w.Write(document) // the client may be gone
	return nil
}
