package scripts

import (
	"crypto/sha256"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
)

// imageConfigs starts a registry with one image without layers for each argument NAME=JSON. Their tag is 1.
func (w *scriptWorld) imageConfigs(ts *testscript.TestScript, _ bool, args []string) {
	digest := func(content string) string { return fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content))) }
	documents := map[string]string{}
	for _, arg := range args {
		name, settings, _ := strings.Cut(arg, "=")
		config := `{"os":"linux","architecture":"amd64","config":` + settings + `}`
		manifest := fmt.Sprintf(`{"schemaVersion":2,"config":{"digest":%q,"size":%d}}`, digest(config), len(config))
		documents["/v2/"+name+"/manifests/1"] = manifest
		documents["/v2/"+name+"/manifests/"+digest(manifest)] = manifest
		documents["/v2/"+name+"/blobs/"+digest(config)] = config
	}
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		document, found := documents[r.URL.Path]
		if !found {
			http.NotFound(rw, r)
			return
		}
		rw.Header().Set("Content-Type", "application/vnd.oci.image.manifest.v1+json")
		rw.Header().Set("Docker-Content-Digest", digest(document))
		http.ServeContent(rw, r, "", time.Time{}, strings.NewReader(document))
	}))
	w.t.Cleanup(server.Close)
	ts.Setenv("REGISTRY", strings.TrimPrefix(server.URL, "http://"))
}
