package scaffold

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/berthdev/berth/cmd/internal/daemon/restic/restictest"
)

// configureArchive runs the module's search for the region, and returns the settings that pgBackRest then finds in dir.
func configureArchive(t *testing.T, dir string, env ...string) string {
	t.Helper()
	if _, err := exec.LookPath("python3"); err != nil {
		t.Skip("needs python3")
	}
	cmd := exec.CommandContext(t.Context(), "python3", "-Bc", "import region; region.configure()")
	cmd.Dir = "modules/postgresql/archive"
	cmd.Env = append(os.Environ(), "PGBACKREST_CONFIG_PATH="+dir, "ARCHIVE_REGION=", "PGBACKREST_REPO1_S3_BUCKET=backups",
		"PGBACKREST_REPO1_S3_KEY="+restictest.AccessKeyID, "PGBACKREST_REPO1_S3_KEY_SECRET="+restictest.SecretAccessKey)
	cmd.Env = append(cmd.Env, env...)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	settings, err := os.ReadFile(filepath.Join(dir, "conf.d/region.conf"))
	if err != nil {
		t.Fatal(err)
	}
	return string(settings)
}

func wantSetting(t *testing.T, settings, name, value string) {
	t.Helper()
	if !strings.Contains(settings, "\nrepo1-s3-"+name+"="+value+"\n") {
		t.Errorf("want the %s %s, got:\n%s", name, value, settings)
	}
}

// serveAnswer starts an HTTPS server that has one response, and returns the module's environment for it.
func serveAnswer(t *testing.T, status int, regionHeader, body string) []string {
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if regionHeader != "" {
			w.Header().Set("X-Amz-Bucket-Region", regionHeader)
		}
		w.WriteHeader(status)
		fmt.Fprint(w, body)
	}))
	t.Cleanup(server.Close)
	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	return []string{"ARCHIVE_ENDPOINT=" + server.URL, "PGBACKREST_REPO1_STORAGE_CA_FILE=" + ca}
}

func TestArchiveReadsRegionFromAnswer(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		status             int
		header, body, want string
	}{
		{200, "", `<LocationConstraint xmlns="x">fr-par</LocationConstraint>`, "fr-par"},
		{200, "", `<LocationConstraint xmlns="x">EU</LocationConstraint>`, "eu-west-1"},
		{200, "", `<LocationConstraint xmlns="x"/>`, "us-east-1"},
		{400, "", "<Error><Code>AuthorizationHeaderMalformed</Code><Region>eu-west-3</Region></Error>", "eu-west-3"},
		{403, "ap-south-1", "<Error><Code>AccessDenied</Code></Error>", "ap-south-1"},
		{501, "", "<Error><Code>NotImplemented</Code></Error>", "us-east-1"},
	} {
		wantSetting(t, configureArchive(t, t.TempDir(), serveAnswer(t, c.status, c.header, c.body)...), "region", c.want)
	}
}

func TestArchiveKeepsRegionDuringFailure(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	failing, working := serveAnswer(t, 503, "", ""), serveAnswer(t, 200, "", "<LocationConstraint>fr-par</LocationConstraint>")
	wantSetting(t, configureArchive(t, dir, failing...), "region", "us-east-1")
	wantSetting(t, configureArchive(t, dir, working...), "region", "fr-par")
	wantSetting(t, configureArchive(t, dir, failing...), "region", "fr-par")
}

func TestArchivePrefersDeclaredRegion(t *testing.T) {
	t.Parallel()
	env := append(serveAnswer(t, 200, "", "<LocationConstraint>fr-par</LocationConstraint>"), "ARCHIVE_REGION=nl-ams")
	wantSetting(t, configureArchive(t, t.TempDir(), env...), "region", "nl-ams")
}

// The region is declared, so this test sends no request.
func TestArchiveAvoidsGlobalEndpoint(t *testing.T) {
	t.Parallel()
	settings := configureArchive(t, t.TempDir(), "ARCHIVE_ENDPOINT=https://s3.amazonaws.com", "ARCHIVE_REGION=eu-west-3")
	wantSetting(t, settings, "endpoint", "https://s3.eu-west-3.amazonaws.com")
}

// The server names the region only if the signature is valid.
//
//tier:long
func TestArchiveSignsRequestForRegion(t *testing.T) {
	t.Parallel()
	endpoint := "ARCHIVE_ENDPOINT=" + restictest.StartS3(t, "127.0.0.1:0").Endpoint
	wantSetting(t, configureArchive(t, t.TempDir(), endpoint), "region", restictest.Region)
	wantSetting(t, configureArchive(t, t.TempDir(), endpoint, "PGBACKREST_REPO1_S3_KEY_SECRET=wrong"), "region", "us-east-1")
}
