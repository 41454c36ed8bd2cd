// Package pipeline creates the files of `berth init --ci`: a workflow for GitHub or GitLab, and the stack that lets its jobs
// log in. It accesses neither a cluster nor a repository.
package pipeline

import (
	"bytes"
	"embed"
	"fmt"
	"path"
	"regexp"
	"strings"
	"text/template"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/scaffold"
	"github.com/berthdev/berth/hcl"
)

//go:embed *.tmpl
var templates embed.FS

// The supported services.
const (
	GitHub = "github"
	GitLab = "gitlab"
)

// AccessDir has the stack with the logins. It is hidden, so that --all leaves it out, and no job changes its own rights.
const AccessDir = ".access"

// Pipeline describes a project with its repository and its cluster.
type Pipeline struct {
	Service string
	Repository
	Stack, Namespace string

	Previews      bool
	PreviewPrefix string // of their namespaces, up to the number
	PreviewDomain string // that follows pr-NUMBER in their hosts; empty if they have none

	Cluster, Addresses, Pin string

	// Berth is downloaded from Archive, or else built from the Go module at Revision.
	Archive, Checksum, Revision string
}

// Repository says where a project is hosted.
type Repository struct {
	Host, Path string // github.com and acme/shop
	ID         string // empty if it is unknown
	Branch     string // from which production is deployed
	Dir        string // of the configuration, relative to the repository's root
}

var remoteURL = regexp.MustCompile(`^(?:[a-z+]+://(?:[^/]*@)?([\w.-]+)(?::\d+)?/|(?:[^@/]+@)?([\w.-]+):/?)([\w.-]+(?:/[\w.-]+?)+?)(?:\.git)?/?$`)

// ParseRemote returns the host and the path in the URL of a git remote. An SSH alias stands for the public service.
func ParseRemote(service, url string) (r Repository, ok bool) {
	parts := remoteURL.FindStringSubmatch(url)
	if parts == nil {
		return r, false
	}
	r.Host, r.Path = strings.ToLower(parts[1]+parts[2]), parts[3]
	public := service + ".com"
	if !strings.Contains(r.Host, ".") || strings.HasPrefix(r.Host, public+"-") || strings.HasSuffix(r.Host, "."+public) {
		r.Host = public
	}
	return r, true
}

// Issuer returns the issuer of the jobs' identity tokens.
func (p Pipeline) Issuer() string {
	switch {
	case p.Service == GitLab:
		return "https://" + p.Host
	case p.Host == "github.com":
		return "https://token.actions.githubusercontent.com"
	}
	return "https://" + p.Host + "/_services/token"
}

// plainWord matches what needs no quoting in YAML, a shell or an expression.
var plainWord = regexp.MustCompile(`^[\w.][\w./-]*$`)

// Files returns the workflow and the stack of the logins, with paths from the repository's root.
func (p Pipeline) Files() ([]scaffold.File, error) {
	for _, word := range []string{p.Branch, p.Dir} {
		if !plainWord.MatchString(word) {
			return nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("a workflow cannot name %q", word),
				Hint: "Use only letters, digits and . _ - / in the names of the main branch and of this directory."}
		}
	}
	workflow, err := p.render(p.Service + ".yml.tmpl")
	if err != nil {
		return nil, err
	}
	access, err := p.render("access.hcl.tmpl")
	if err != nil {
		return nil, err
	}
	access, diags := hcl.FormatSource("main.hcl", access)
	if diags.HasErrors() {
		return nil, fmt.Errorf("cannot create the stack of the logins: %s", diags[0].Summary)
	}
	return []scaffold.File{{Path: p.WorkflowPath(), Data: workflow}, {Path: path.Join(p.Dir, AccessDir, "main.hcl"), Data: access}}, nil
}

// WorkflowPath returns the place of the workflow in the repository.
func (p Pipeline) WorkflowPath() string {
	switch {
	case p.Service == GitLab:
		return ".gitlab-ci.yml"
	case p.Dir == ".":
		return ".github/workflows/berth.yml"
	}
	return ".github/workflows/berth-" + p.Stack + ".yml"
}

// render uses other delimiters than GitHub's expressions do.
func (p Pipeline) render(name string) ([]byte, error) {
	t, err := template.New(name).Delims("<%", "%>").ParseFS(templates, name)
	if err != nil {
		return nil, err
	}
	var text bytes.Buffer
	err = t.Execute(&text, p)
	return bytes.ReplaceAll(text.Bytes(), []byte("\r\n"), []byte("\n")), err
}
