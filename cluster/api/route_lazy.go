package api

import (
	"net/http"
	"sync"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
)

// huma keeps kilobytes for each of several hundred routes, of which most masters serve a few dozen. So it gets a route
// at its first request, and all of them only for the OpenAPI document.

// newHuma returns an API that hands its routes to a mux.
func (s *Server) newHuma(mux humago.Mux) huma.API {
	return humago.New(mux, huma.Config{
		OpenAPI: &huma.OpenAPI{
			OpenAPI:    "3.1.0",
			Info:       &huma.Info{Title: "Berth", Version: s.Version, Description: "The API of a Berth cluster's masters. Errors are {\"error\": {\"code\", \"message\", \"hint\", …}} throughout."},
			Components: &huma.Components{Schemas: registry{huma.NewMapRegistry("#/components/schemas/", huma.DefaultSchemaNamer)}},
		},
		Formats:       map[string]huma.Format{"application/json": jsonFormat, "json": jsonFormat},
		DefaultFormat: "application/json",
	})
}

// lastRoute is a mux that keeps one handler.
type lastRoute struct{ http.HandlerFunc }

// HandleFunc implements humago.Mux.
func (m *lastRoute) HandleFunc(_ string, handle func(http.ResponseWriter, *http.Request)) {
	m.HandlerFunc = handle
}

// addLazily serves a route. huma modifies the operation, so the handler gets a copy without the parts for the document.
func (s *Server) addLazily(o huma.Operation, register func(huma.API, huma.Operation)) {
	s.describers = append(s.describers, func() { register(s.doc, o) })
	requiresBody := o.RequestBody != nil && o.RequestBody.Required
	handler := sync.OnceValue(func() http.Handler {
		plain := huma.Operation{Method: o.Method, Path: o.Path}
		if requiresBody {
			plain.RequestBody = &huma.RequestBody{Required: true, Content: map[string]*huma.MediaType{"application/json": {Schema: new(huma.Schema)}}}
		}
		route := new(lastRoute)
		register(s.newHuma(route), plain)
		return route
	})
	s.mux.HandleFunc(o.Method+" "+o.Path, func(w http.ResponseWriter, r *http.Request) { handler().ServeHTTP(w, r) })
}
