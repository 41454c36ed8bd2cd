package registries

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	helper "github.com/docker/docker-credential-helpers/client"
	"github.com/docker/docker-credential-helpers/credentials"
)

// Login is a user name with a password, or an identity token without a user name.
type Login struct{ Username, Password string }

// identityToken is the user name with which helpers return an identity token.
const identityToken = "<token>"

// Images of Docker Hub have the prefix hub; docker stores its credentials under hubKey.
const (
	hub    = "docker.io"
	hubKey = "https://index.docker.io/v1/"
)

// authFile has the credentials in docker's config.json or podman's auth.json.
type authFile struct {
	path  string
	Auths map[string]struct {
		Auth          string `json:"auth"`
		Username      string `json:"username"`
		Password      string `json:"password"`
		IdentityToken string `json:"identitytoken"`
	} `json:"auths"`
	Store   string            `json:"credsStore"`
	Helpers map[string]string `json:"credHelpers"`
}

// logins finds the credentials of docker login and podman login, in files and through helper
// programs.
type logins struct {
	files []authFile
	err   error // for unreadable files

	mu    sync.Mutex
	asked map[[2]string]func() (Login, error) // by helper and registry
}

// newLogins reads the file in REGISTRY_AUTH_FILE and those of docker and podman.
func newLogins() *logins {
	home, _ := os.UserHomeDir()
	paths := []string{
		os.Getenv("REGISTRY_AUTH_FILE"),
		filepath.Join(cmp.Or(os.Getenv("DOCKER_CONFIG"), filepath.Join(home, ".docker")), "config.json"),
	}
	if dir := os.Getenv("XDG_RUNTIME_DIR"); dir != "" {
		paths = append(paths, filepath.Join(dir, "containers", "auth.json"))
	}
	paths = append(paths, filepath.Join(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), filepath.Join(home, ".config")), "containers", "auth.json"))
	return readLogins(paths...)
}

// LoginFrom returns the login for a repository from one file in the format of Docker's config.json, or from a helper
// that it names. It caches nothing. The login is empty if the file has none, or does not exist.
func LoginFrom(ctx context.Context, path, repository string) (Login, error) {
	return readLogins(path).find(ctx, repository)
}

func readLogins(paths ...string) *logins {
	l := &logins{asked: map[[2]string]func() (Login, error){}}
	for _, path := range paths {
		if path == "" {
			continue
		}
		b, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		f := authFile{path: path}
		if err == nil {
			err = json.Unmarshal(b, &f)
		}
		if err != nil {
			l.err = errors.Join(l.err, fmt.Errorf("cannot read %s: %w", path, err))
			continue
		}
		l.files = append(l.files, f)
	}
	return l
}

// find returns the credentials for a repository such as registry.example/shop/web; an empty Login
// if there are none. The error says why they are not available.
func (l *logins) find(ctx context.Context, repository string) (Login, error) {
	host, _, _ := strings.Cut(repository, "/")
	errs := l.err
	for _, f := range l.files {
		if program, server := f.helper(host); program != "" {
			found, err := l.credentials(ctx, program, server)
			if err != nil {
				errs = errors.Join(errs, fmt.Errorf("%w (%s)", err, f.path))
			}
			if found != (Login{}) {
				return found, nil
			}
		}
		if found := f.plain(repository); found != (Login{}) {
			return found, nil
		}
	}
	return Login{}, errs
}

// helper returns the helper program for a registry, and its name for that registry.
func (f authFile) helper(host string) (program, server string) {
	names := []string{host}
	if host == hub {
		names = []string{hubKey, "index.docker.io", hub}
	}
	for _, name := range names {
		if h := f.Helpers[name]; h != "" {
			return "docker-credential-" + h, name
		}
	}
	if f.Store == "" {
		return "", ""
	}
	return "docker-credential-" + f.Store, names[0]
}

// plain returns the credentials in the file itself: those of the repository, of a parent path, or
// of its registry.
func (f authFile) plain(repository string) Login {
	known := map[string]Login{}
	for key, a := range f.Auths {
		l := Login{a.Username, a.Password}
		if text, err := base64.StdEncoding.DecodeString(a.Auth); err == nil && a.Auth != "" {
			l.Username, l.Password, _ = strings.Cut(strings.TrimRight(string(text), "\x00"), ":")
		}
		if a.IdentityToken != "" { // the password is empty then, and the user name is not used
			l = Login{Password: a.IdentityToken}
		}
		key = strings.TrimPrefix(strings.TrimPrefix(key, "https://"), "http://")
		key = strings.TrimRight(key, "/")
		key = strings.TrimSuffix(strings.TrimSuffix(key, "/v1"), "/v2")
		if key == "index.docker.io" || key == "registry-1.docker.io" {
			key = hub
		}
		if l != (Login{}) {
			known[key] = l
		}
	}
	for {
		if l, ok := known[repository]; ok {
			return l
		}
		at := strings.LastIndex(repository, "/")
		if at < 0 {
			return Login{}
		}
		repository = repository[:at]
	}
}

// credentials runs a helper once for each registry.
func (l *logins) credentials(ctx context.Context, program, server string) (Login, error) {
	l.mu.Lock()
	key := [2]string{program, server}
	once, ok := l.asked[key]
	if !ok {
		once = sync.OnceValues(func() (Login, error) { return askHelper(ctx, program, server) })
		l.asked[key] = once
	}
	l.mu.Unlock()
	return once()
}

// askHelper returns the credentials that a helper has for a registry; an empty Login if it has
// none.
func askHelper(ctx context.Context, program, server string) (Login, error) {
	var run *helperRun
	found, err := helper.Get(func(args ...string) helper.Program {
		run = &helperRun{cmd: exec.CommandContext(ctx, program, args...)}
		return run
	}, server)
	switch {
	case err == nil && found.Username == identityToken:
		return Login{Password: found.Secret}, nil
	case err == nil:
		return Login{found.Username, found.Secret}, nil
	case credentials.IsErrCredentialsNotFound(err):
		return Login{}, nil
	case errors.Is(run.err, exec.ErrNotFound):
		return Login{}, fmt.Errorf("the helper %s is not installed", program)
	case ctx.Err() != nil:
		return Login{}, fmt.Errorf("the helper %s does not answer", program)
	case run.err == nil:
		return Login{}, fmt.Errorf("the helper %s returned no valid credentials: %w", program, err)
	}
	said, _, _ := strings.Cut(strings.TrimSpace(run.said.String()), "\n")
	return Login{}, fmt.Errorf("the helper %s has failed: %s", program, cmp.Or(said, run.err.Error()))
}

// helperRun is a run of a helper program, which ends with its context.
type helperRun struct {
	cmd  *exec.Cmd
	said bytes.Buffer
	err  error
}

// Input implements helper.Program.
func (r *helperRun) Input(in io.Reader) { r.cmd.Stdin = in }

// Output implements helper.Program.
func (r *helperRun) Output() ([]byte, error) {
	var out bytes.Buffer
	r.cmd.Stdout, r.cmd.Stderr = io.MultiWriter(&out, &r.said), &r.said
	r.cmd.WaitDelay = 100 * time.Millisecond // child processes may keep its output open
	r.err = r.cmd.Run()
	return out.Bytes(), r.err
}
