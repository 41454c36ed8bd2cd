package config

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"os/exec"
	"path"
	"strings"
	"time"

	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/scaffold/pipeline"
)

// findRepository reads the remote "origin", and returns it with the root of the checkout.
func findRepository(s *cli.Session, service string) (r pipeline.Repository, root string, _ error) {
	git := func(args ...string) string { return outputOf(s, "git", args...) }
	r, ok := pipeline.ParseRemote(service, git("config", "--get", "remote.origin.url"))
	if !ok {
		return r, "", initError("--ci needs a git repository whose remote \"origin\" is at "+service, "Create the repository there, and run: git remote add origin URL")
	}
	if other := strings.TrimSuffix(r.Host, ".com"); other != service && (other == pipeline.GitHub || other == pipeline.GitLab) {
		return r, "", initError("the remote \"origin\" is at "+r.Host, "Pass --ci "+other+".")
	}
	hosted := askService(s, service, r)
	r.ID = hosted.ID.String()
	r.Path = cmp.Or(hosted.FullName, hosted.PathWithNamespace, r.Path) // claims have this spelling
	r.Dir = path.Clean(git("rev-parse", "--show-prefix"))
	remoteHead := strings.TrimPrefix(git("symbolic-ref", "--short", "refs/remotes/origin/HEAD"), "origin/")
	usual := git("for-each-ref", "--count=1", "--format=%(refname:lstrip=2)", "refs/heads/main", "refs/heads/master")
	r.Branch = cmp.Or(hosted.DefaultBranch, remoteHead, usual, git("branch", "--show-current"))
	return r, git("rev-parse", "--show-toplevel"), nil
}

// hostedRepository has the fields of both services.
type hostedRepository struct {
	ID                json.Number `json:"id"`
	DefaultBranch     string      `json:"default_branch"`
	FullName          string      `json:"full_name"`
	PathWithNamespace string      `json:"path_with_namespace"`
}

// askService uses the service's own program, which has the user's login. Without it, the result is empty.
func askService(s *cli.Session, service string, r pipeline.Repository) (hosted hostedRepository) {
	program, route := "gh", "repos/"+r.Path
	if service == pipeline.GitLab {
		program, route = "glab", "projects/"+url.PathEscape(r.Path)
	}
	_ = json.Unmarshal([]byte(outputOf(s, program, "api", "--hostname="+r.Host, route)), &hosted)
	return hosted
}

// outputOf runs a program in the directory of -C, and returns "" if it fails.
func outputOf(s *cli.Session, program string, args ...string) string {
	ctx, cancel := context.WithTimeout(s.Ctx, 30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir = s.Flags.Chdir
	out, err := cmd.Output()
	if err != nil {
		return ""
	}
	return strings.TrimSpace(string(out))
}
