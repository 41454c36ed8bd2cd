package modules

import (
	"net/url"
	"path"
	"regexp"
	"strings"

	"github.com/berthdev/berth/cluster/object"
)

// Source is the location of a module: a git repository, a ref and a directory in it.
type Source struct {
	URL string // in the form that git accepts
	Ref string // tag, branch or commit; empty: the default branch
	Dir string // the part after //, with slashes; empty: the repository's root
}

// Package returns the name of what is fetched and pinned as a whole: the source without the
// directory and credentials.
func (s Source) Package() string {
	address := withoutCredentials(s.URL)
	if s.Ref == "" {
		return "git::" + address
	}
	sep := "?"
	if strings.Contains(address, "?") {
		sep = "&"
	}
	return "git::" + address + sep + "ref=" + url.QueryEscape(s.Ref)
}

var (
	httpUser    = regexp.MustCompile(`(https?://)[^/?#]*@`)
	anyUser     = regexp.MustCompile(`(://).*@`)
	sshPassword = regexp.MustCompile(`(ssh://[^/?#:@]*):[^/?#]*@`)
)

// withoutCredentials returns an address without its password and, for HTTP, without its user, which
// may be a token.
func withoutCredentials(address string) string {
	return sshPassword.ReplaceAllString(httpUser.ReplaceAllString(address, "$1"), "$1@")
}

// hosts are the hosts with a short form.
var hosts = []string{"github.com", "gitlab.com", "bitbucket.org"}

// scp matches ssh's short form: git@example.com:net/web.git.
var scp = regexp.MustCompile(`^([A-Za-z0-9._-]+@)([A-Za-z0-9.-]+):([^/].*)$`)

const known = "There are: git::https://HOST/REPO.git//DIR?ref=v1, git::ssh://…, git::file://…, github.com/OWNER/REPO//DIR?ref=v1 (gitlab.com and bitbucket.org likewise), git@HOST:REPO.git, berth:NAME, and directories that begin with ./ or ../."

// Parse parses a source in Terraform's forms for git.
func Parse(text string) (Source, error) {
	refused := func(message, hint string) (Source, error) {
		return Source{}, &object.Error{Code: object.CodeInvalid, Message: "the source " + object.HideCredentials(text) + " " + message, Hint: hint}
	}
	address, forced := strings.CutPrefix(text, "git::")
	if !forced {
		short := false
		for _, h := range hosts {
			short = short || strings.HasPrefix(address, h+"/")
		}
		switch {
		case short:
			address = shorthand(address)
			if address == "" {
				return refused("names no repository", "Write it as github.com/OWNER/REPO//DIR?ref=v1.")
			}
		case scp.MatchString(address):
		default:
			return refused("has an unsupported format", known)
		}
	}
	if m := scp.FindStringSubmatch(address); m != nil && !strings.Contains(address, "://") {
		address = "ssh://" + m[1] + m[2] + "/" + m[3]
	}
	u, err := url.Parse(address)
	if err != nil { // the password may have been parsed as host and path
		text = anyUser.ReplaceAllString(text, "$1…@")
	}
	if err != nil || u.Path == "" || u.Path == "/" {
		return refused("is not a repository address", known)
	}
	switch {
	case u.Scheme != "https" && u.Scheme != "http" && u.Scheme != "ssh" && u.Scheme != "file" && u.Scheme != "git":
		return refused("has an unsupported format", known)
	case u.Scheme != "file" && (u.Host == "" || strings.HasPrefix(u.Hostname(), "-")):
		return refused("names no host", known)
	}
	var s Source
	if s.Ref, u.RawQuery, err = takeRef(u.RawQuery); err != nil {
		return Source{}, err
	}
	if strings.HasPrefix(s.Ref, "-") || strings.ContainsAny(s.Ref, " ~^:?*[\\\x00\n") || strings.Contains(s.Ref, "..") {
		return refused("has an invalid ref: "+s.Ref, "A ref is a tag, a branch or a commit: ?ref=v1.2")
	}
	if before, after, ok := strings.Cut(u.Path, "//"); ok {
		u.Path, u.RawPath = before, ""
		clean := path.Clean("/" + after)
		if after != "" && clean != "/"+strings.TrimSuffix(after, "/") {
			return refused("has an invalid directory: "+after, "After // there must be a directory of the repository, without . and ..")
		}
		s.Dir = strings.TrimPrefix(clean, "/")
	}
	s.URL = u.String()
	return s, nil
}

// takeRef returns the ref in a query, and the rest of the query for the server. Tags may contain a
// plus sign, a semicolon or a single %, which url.ParseQuery changes or drops.
func takeRef(query string) (ref, others string, err error) {
	var rest []string
	named := false
	for part := range strings.SplitSeq(query, "&") {
		switch name, value, _ := strings.Cut(part, "="); name {
		case "ref":
			if named {
				continue // the first one counts
			}
			ref, named = value, true
			if plain, err := url.PathUnescape(value); err == nil {
				ref = plain
			}
		case "", "depth": // only the needed commit is fetched anyway
		case "sshkey":
			return "", "", &object.Error{Code: object.CodeInvalid, Message: "a source cannot have sshkey=: the key would be written into the lock file", Hint: "Give the key to git: by an ssh agent, or by GIT_SSH_COMMAND=\"ssh -i FILE\"."}
		default:
			rest = append(rest, part)
		}
	}
	return ref, strings.Join(rest, "&"), nil
}

// shorthand returns the address for github.com/OWNER/REPO…. It refuses a third element of the path
// without //, which would mean something else in Terraform.
func shorthand(text string) string {
	address, query, asked := strings.Cut(text, "?")
	address, dir, inside := strings.Cut(address, "//")
	parts := strings.Split(strings.TrimSuffix(address, "/"), "/")
	if len(parts) < 3 || parts[1] == "" || parts[2] == "" || parts[0] != "gitlab.com" && len(parts) > 3 {
		return ""
	}
	out := "https://" + strings.TrimSuffix(strings.Join(parts, "/"), ".git") + ".git"
	if inside {
		out += "//" + dir
	}
	if asked {
		out += "?" + query
	}
	return out
}
