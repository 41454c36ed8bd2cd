package compose

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// resolverName is the name of the node's DNS server, which takes the place of Docker's.
const resolverName = "ns.dns.cluster.local"

var (
	nginxResolver  = regexp.MustCompile(`(\bresolver\s[^;#\n]*)\b127\.0\.0\.11\b`)
	dockerResolver = regexp.MustCompile(`(?m)^[^#\n]*\b127\.0\.0\.11\b`)
	dockerHost     = regexp.MustCompile(`(?m)^[^#\n]*\b((host|gateway)\.docker\.internal|172\.17\.0\.1)\b`)
	configFileName = regexp.MustCompile(`\.(conf|cfg|template|sh)$|^(Dockerfile|Caddyfile)`)
)

// checkDockerNames reports the addresses in a text that exist only under Docker.
func (c *converter) checkDockerNames(at *input.Node, what, text string) {
	if strings.Contains(text, "127.0.0.11") && dockerResolver.MatchString(text) {
		c.Differs(nil, at, "%s names Docker's DNS server, which pods do not have. Use "+resolverName+" instead.", what)
	}
	if (strings.Contains(text, ".docker.internal") || strings.Contains(text, "172.17.0.1")) && dockerHost.MatchString(text) {
		c.Differs(nil, at, "%s names Docker's host, which pods cannot reach that way. self.node_address is the address of the pod's node.", what)
	}
}

// replaceResolver points the nginx configurations among some files to Berth's DNS server.
func (c *converter) replaceResolver(f *files, at *input.Node) {
	for i := range f.entries {
		e := &f.entries[i]
		if c.templates[f.value] == nil && strings.Contains(string(e.data), "127.0.0.11") && nginxResolver.Match(e.data) {
			e.data = nginxResolver.ReplaceAll(e.data, []byte("${1}"+resolverName))
			c.Check(nil, at, "In the copy of these files, nginx's resolver is "+resolverName+" in place of Docker's DNS server.")
		}
		c.checkDockerNames(at, "The file "+e.key, string(e.data))
	}
}

// maxSearched bounds the entries of a build context that are searched.
const maxSearched = 10_000

// findDockerNames searches the settings of a service, and the configuration files of its build context.
func (c *converter) findDockerNames(s *service) {
	for _, key := range []string{"environment", "entrypoint", "command"} {
		s.Get(key).Walk(func(n *input.Node) { c.checkDockerNames(n, n.Path(), n.Peek()) })
	}
	dir, count := under(c.Dir, s.Get("build", "context").Peek()), 0
	if s.Get("build") == nil || c.searched[dir] {
		return
	}
	c.searched[dir] = true
	_ = filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
		switch count++; {
		case count > maxSearched:
			return fs.SkipAll
		case err != nil || d.IsDir() && (d.Name() == ".git" || d.Name() == "node_modules"):
			return fs.SkipDir
		case !d.Type().IsRegular() || !configFileName.MatchString(d.Name()) || c.mounted[name]:
			return nil
		}
		if info, err := d.Info(); err == nil && info.Size() <= maxFilesSize {
			text, _ := os.ReadFile(name) // The build reports a file that cannot be read.
			c.checkDockerNames(s.Get("build"), "The file "+c.shown(name), string(text))
		}
		return nil
	})
}
