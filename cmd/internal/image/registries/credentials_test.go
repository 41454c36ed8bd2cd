package registries

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// noLogins hides the credentials of this machine's user, and returns docker's directory.
func noLogins(t *testing.T) string {
	dir := t.TempDir()
	t.Setenv("HOME", dir)
	t.Setenv("DOCKER_CONFIG", dir)
	for _, name := range []string{"REGISTRY_AUTH_FILE", "XDG_RUNTIME_DIR", "XDG_CONFIG_HOME"} {
		t.Setenv(name, "")
	}
	return dir
}

func write(t *testing.T, path, text string, mode os.FileMode) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
}

// helpers puts programs into PATH: one that knows three registries, one that fails, one that
// hangs, and one that answers nonsense.
func helpers(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	write(t, filepath.Join(dir, "docker-credential-good"), `#!/bin/sh
[ "$1" = get ] || exit 1
read -r server
case $server in
own.example) echo '{"Username": "ann", "Secret": "of the helper"}' ;;
token.example) echo '{"Username": "<token>", "Secret": "of the login"}' ;;
https://index.docker.io/v1/) echo '{"Username": "hub", "Secret": "h"}' ;;
127.0.0.1:*) echo '{"Username": "ann", "Secret": "let me in"}' ;;
*) echo 'credentials not found in native keychain'; exit 1 ;;
esac
`, 0o755)
	write(t, filepath.Join(dir, "docker-credential-bad"), "#!/bin/sh\necho 'the keyring is locked' >&2\nexit 1\n", 0o755)
	write(t, filepath.Join(dir, "docker-credential-slow"), "#!/bin/sh\nsleep 60\n", 0o755)
	write(t, filepath.Join(dir, "docker-credential-odd"), "#!/bin/sh\necho hello\n", 0o755)
}

func TestLogins(t *testing.T) {
	basic := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	docker := fmt.Sprintf(`{"auths": {"https://index.docker.io/v1/": {"auth": %q}, "registry.example": {"auth": %q, "identitytoken": "of the login"}, "plain.example": {"username": "u", "password": "p"}}}`,
		basic("ann:secret"), basic("00000000-0000-0000-0000-000000000000:"))
	podman := fmt.Sprintf(`{"auths": {"quay.example": {"auth": %q}, "quay.example/shop": {"auth": %q}, "registry.example": {"auth": %q}}}`, basic("all:1"), basic("shop:2"), basic("late:3"))
	helped := fmt.Sprintf(`{"auths": {"old.example": {"auth": %q}, "own.example": {}}, "credsStore": "good", "credHelpers": {"locked.example": "bad", "gone.example": "absent", "odd.example": "odd"}}`, basic("ann:left"))
	helpers(t)
	for _, c := range []struct {
		name   string
		files  map[string]string // below the home directory
		env    map[string]string
		logins map[string]Login
		errs   map[string]string
	}{
		{name: "docker and podman", files: map[string]string{"config.json": docker, ".config/containers/auth.json": podman}, logins: map[string]Login{
			"docker.io/library/nginx": {"ann", "secret"}, "registry.example/web": {"", "of the login"}, "plain.example/web": {"u", "p"},
			"quay.example/web": {"all", "1"}, "quay.example/shop/web": {"shop", "2"}, "quay.example/shopping": {"all", "1"}, "other.example/web": {}}},
		{name: "a file that is named", files: map[string]string{"config.json": docker, "named.json": podman}, env: map[string]string{"REGISTRY_AUTH_FILE": "named.json"}, logins: map[string]Login{
			"registry.example/web": {"late", "3"}, "docker.io/library/nginx": {"ann", "secret"}}},
		{name: "helpers", files: map[string]string{"config.json": helped}, logins: map[string]Login{
			"own.example/web": {"ann", "of the helper"}, "token.example/web": {"", "of the login"}, "docker.io/library/nginx": {"hub", "h"}, "old.example/web": {"ann", "left"}, "other.example/web": {}},
			errs: map[string]string{
				"locked.example/web": "docker-credential-bad has failed: the keyring is locked",
				"gone.example/web":   "docker-credential-absent is not installed",
				"odd.example/web":    "docker-credential-odd returned no valid credentials"}},
		{name: "a damaged file", files: map[string]string{"config.json": "{"}, errs: map[string]string{"own.example/web": "config.json"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			home := noLogins(t)
			for name, text := range c.files {
				write(t, filepath.Join(home, name), text, 0o600)
			}
			for name, file := range c.env {
				t.Setenv(name, filepath.Join(home, file))
			}
			l := newLogins()
			for repository, want := range c.logins {
				if got, err := l.find(t.Context(), repository); got != want || err != nil {
					t.Errorf("%s: %v, %v, want %v", repository, got, err, want)
				}
			}
			for repository, want := range c.errs {
				if got, err := l.find(t.Context(), repository); got != (Login{}) || err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("%s: %v, %v, want %s", repository, got, err, want)
				}
			}
		})
	}
}

// A registry that lets everyone in needs no helper that works; another one says what is wrong
// with it.
//
//tier:long
func TestDigestsWithHelpers(t *testing.T) {
	helpers(t)
	server := func(private bool) string {
		s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if name, password, _ := r.BasicAuth(); private && (name != "ann" || password != "let me in") {
				w.Header().Set("WWW-Authenticate", `Basic realm="images"`)
				w.WriteHeader(http.StatusUnauthorized)
				return
			}
			w.Header().Set("Content-Type", "application/vnd.oci.image.index.v1+json")
			w.Header().Set("Docker-Content-Digest", digest)
			w.Header().Set("Content-Length", "100")
		}))
		t.Cleanup(s.Close)
		return strings.TrimPrefix(s.URL, "http://")
	}
	open, private := server(false), server(true)
	for _, c := range []struct{ helper, host, digest, why string }{
		{"good", private, digest, ""},
		{"slow", open, digest, ""},
		{"bad", private, "", "requires credentials: the helper docker-credential-bad has failed: the keyring is locked"},
		{"absent", private, "", "docker-credential-absent is not installed"},
		{"slow", private, "", "docker-credential-slow does not answer"},
	} {
		write(t, filepath.Join(noLogins(t), "config.json"), fmt.Sprintf(`{"credsStore": %q}`, c.helper), 0o600)
		patience := time.Minute
		if c.helper == "slow" && c.host == private { // the only case that waits for the time limit
			patience = 5 * time.Second
		}
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		got := Ask(ctx, time.Hour, []string{c.host + "/web:1"}, nil)[c.host+"/web:1"]
		cancel()
		if got.Digest != c.digest || !strings.Contains(got.Why, c.why) || (got.Why == "") != (c.why == "") {
			t.Errorf("%s: %+v, want %s%s", c.helper, got, c.digest, c.why)
		}
	}
}
