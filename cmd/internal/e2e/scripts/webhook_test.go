package scripts

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/rogpeppe/go-internal/testscript"
)

func (w *scriptWorld) webhook(ts *testscript.TestScript, _ bool, _ []string) {
	file, routes := ts.MkAbs("message"), http.NewServeMux()
	routes.HandleFunc("POST /hook", func(rw http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || os.WriteFile(file, body, 0o600) != nil {
			rw.WriteHeader(http.StatusInternalServerError)
		}
	})
	server := httptest.NewServer(routes)
	ts.Defer(server.Close)
	ts.Setenv("BERTH_VAR_webhook", server.URL)
}
