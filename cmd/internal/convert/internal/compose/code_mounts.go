package compose

import (
	"io/fs"
	"path"
	"path/filepath"
	"regexp"
	"slices"
)

var (
	codeFile      = regexp.MustCompile(`\.(py|rb|erb|php|pl|lua|[cm]?[jt]sx?|vue|svelte|html|s?css|go|rs|java|kt|scala|clj|cs|exs?|c|cpp)$`)
	databaseFile  = regexp.MustCompile(`\.(db|sqlite3?|duckdb|rdb|aof)$`)
	dataDirectory = regexp.MustCompile(`(?i)^(.*data|uploads?|downloads|media|storage|files|backups?|logs|output|reports)$`)
	// dependencyDirectory matches the directories that a build fills.
	dependencyDirectory = regexp.MustCompile(`^(node_modules|vendor|\.?venv|\.next|\.nuxt|dist|_?build|deps|target)$`)
)

// pathWithin returns a path relative to a directory, and whether it is that directory or lies below it.
func pathWithin(dir, name string) (string, bool) {
	relative, err := filepath.Rel(dir, name)
	return filepath.ToSlash(relative), err == nil && filepath.IsLocal(relative)
}

// dropCodeMounts removes the mounts that put a service's source code over the same code in its image. They would become
// copies, which no release updates.
func (c *converter) dropCodeMounts() {
	for _, s := range c.services {
		if s.build == nil {
			continue
		}
		context := under(c.Dir, s.build.users[0].Get("build", "context").Peek())
		layout := readLayout(s.build.users[0], context)
		for _, m := range slices.Clone(s.mounts) {
			if m.source == "" || m.hostPath != "" {
				continue
			}
			if source, ok := pathWithin(context, under(c.Dir, m.source)); ok {
				c.reviewContextMount(s, m, source == ".", layout.has(source, m))
			}
		}
	}
}

// reviewContextMount drops or reports a mount of all or a part of the service's build context.
func (c *converter) reviewContextMount(s *service, m *mount, whole, inImage bool) {
	const stale = "Releases do not update the code at %s, because this mount hides the image's files. "
	hasCode, hasData := c.survey(s, m)
	isCode := whole || hasCode && !dataDirectory.MatchString(path.Base(m.source))
	switch {
	case !isCode:
		if inImage && m.files != nil {
			c.Check(nil, m.node, "The mount at %s hides the files that new images have there. Remove it if they are code rather than data.", m.target)
		}
	case !inImage:
		c.Differs(nil, m.node, stale+"Make sure that the Dockerfile copies the code, and remove the mount.", m.target)
	case !m.readOnly && (hasData || c.mountedWithoutBuild(m.source)):
		c.Differs(nil, m.node, stale+"It is kept because it seems to hold data or shared files too. Mount only those instead.", m.target)
	default:
		c.dropCodeMount(s, m)
	}
}

// dropCodeMount removes a mount, and the volumes that only kept it from hiding the image's dependencies.
func (c *converter) dropCodeMount(s *service, code *mount) {
	const dropped = "The mount at %s is left out, so that each release runs the files of its image."
	var kept []*mount
	for _, m := range s.mounts {
		_, below := pathWithin(code.target, m.target)
		hasDependencies := below && m.fromImage && dependencyDirectory.MatchString(path.Base(m.target))
		switch {
		case m != code && !hasDependencies:
			kept = append(kept, m)
		case m.readOnly:
			c.Check(nil, m.node, dropped, m.target)
		default:
			c.Lost(nil, m.node, dropped+" If the program writes files there that must be kept or shared, mount a volume for them.", m.target)
		}
	}
	s.mounts = kept
}

// mountedWithoutBuild reports whether a service whose image is pulled mounts a path of the project.
func (c *converter) mountedWithoutBuild(source string) bool {
	return slices.ContainsFunc(c.services, func(s *service) bool {
		return s.build == nil && slices.ContainsFunc(s.mounts, func(m *mount) bool { return m.source == source })
	})
}

// survey guesses from the names of its files what a mount holds. It skips the parts that the service's other mounts hide.
func (c *converter) survey(s *service, m *mount) (hasCode, hasData bool) {
	root, count := under(c.Dir, m.source), 0
	if resolved, err := filepath.EvalSymlinks(root); err == nil {
		root = resolved
	}
	_ = filepath.WalkDir(root, func(name string, d fs.DirEntry, err error) error {
		count++
		relative, _ := pathWithin(root, name)
		target := path.Join(m.target, relative)
		hidden := slices.ContainsFunc(s.mounts, func(other *mount) bool { return other != m && other.target == target })
		switch {
		case count > maxSearched:
			hasData = true // The rest may have some.
			return fs.SkipAll
		case err != nil:
			return fs.SkipDir
		case d.IsDir() && name != root:
			if hidden || d.Name() == ".git" || dependencyDirectory.MatchString(d.Name()) {
				return fs.SkipDir
			}
			hasData = hasData || dataDirectory.MatchString(d.Name())
		case !hidden:
			hasCode = hasCode || codeFile.MatchString(name)
			hasData = hasData || databaseFile.MatchString(name)
		}
		return nil
	})
	return hasCode, hasData
}
