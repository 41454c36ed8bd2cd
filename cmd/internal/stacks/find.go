package stacks

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cluster/parallel"
	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/hcl"
)

// lastStackHint is for a repository whose last stack was removed. An empty directory destroys nothing, because it is
// more often a mistake.
const lastStackHint = "\nTo remove the last stacks of an environment, run: berth destroy --environment NAME"

// Find returns the directories at or below root that have a configuration with a berth block and are not the
// source of a module or resource type, in lexical order. It leaves out hidden directories and node_modules, and
// follows no symbolic links below root. The warnings are about directories whose role is doubtful.
func Find(root string) (stacks []string, warnings object.Diagnostics, err error) {
	if info, err := os.Stat(root); err != nil || !info.IsDir() {
		return nil, nil, &object.Error{Code: object.CodeNotFound, Message: "there is no directory " + root, Hint: "--all takes the directory that has the stacks below it." + lastStackHint}
	}
	var dirs []string
	err = fs.WalkDir(os.DirFS(root), ".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return fmt.Errorf("cannot search %s for stacks: %w", root, err)
		case !d.IsDir():
		case path != "." && (strings.HasPrefix(d.Name(), ".") || d.Name() == "node_modules"):
			return fs.SkipDir
		default:
			dirs = append(dirs, filepath.Join(root, filepath.FromSlash(path)))
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}
	stacks, warnings = classify(dirs)
	switch {
	case len(stacks) == 0:
		return nil, nil, &object.Error{Code: object.CodeNotFound, Message: "there is no stack in or below " + root, Hint: `--all finds the directories whose configuration has a berth block: berth { stack = "NAME" }` + lastStackHint}
	case len(stacks) > plan.MaxStacks:
		return nil, nil, &object.Error{Code: object.CodeInvalid, Message: fmt.Sprintf("there are %d stacks below %s, and a plan can have %d", len(stacks), root, plan.MaxStacks), Hint: "Plan its subdirectories one by one."}
	}
	return stacks, warnings, nil
}

// classify returns the stacks among directories, the first of which contains the others.
func classify(dirs []string) (stacks []string, warnings object.Diagnostics) {
	paths, parsed := make([]string, len(dirs)), make([]hcl.Outline, len(dirs))
	_ = parallel.Each(len(dirs), func(i int) error { // the function returns no error
		paths[i] = realPath(dirs[i])
		parsed[i] = hcl.OutlineOf(paths[i])
		return nil
	})
	known := outlines{}
	for i, path := range paths {
		known[path] = parsed[i]
	}
	// Directories that only name each other stay stacks, so that their cycle is reported.
	named := known.sourcesOf(paths)
	modules := known.sourcesOf(slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return named[path] }))
	isStack := func(path string) bool {
		return known[path].Role == hcl.RoleStack || known[path].Role == hcl.RoleEither && !modules[path]
	}
	used := known.sourcesOf(slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !isStack(path) }))
	for i, dir := range dirs {
		switch o := parsed[i]; {
		case isStack(paths[i]):
			stacks = append(stacks, dir)
			if i > 0 && o.Role == hcl.RoleEither && o.RequiresVersion {
				warnings = append(warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Directory may be a module",
					Detail: dir + ` is treated as a stack, because it has a berth block and is not the source of a module. If it is a stack, set stack = "NAME" in that block. If it is an unused module, remove the block.`})
			}
		case o.Role == hcl.RoleModule && !within(paths[i], used) && len(hcl.Addresses(dir)) > 0:
			warnings = append(warnings, object.Diagnostic{Severity: object.SeverityWarning, Summary: "Directory is not a stack",
				Detail: dir + ` declares objects, but it has no berth block, and no stack uses it as a module. To include it, add: berth { stack = "NAME" }`})
		}
	}
	return stacks, warnings
}

// outlines caches the outlines of directories by their real paths.
type outlines map[string]hcl.Outline

// sourcesOf returns the directories that some directories use as sources, directly or through others.
func (known outlines) sourcesOf(paths []string) map[string]bool {
	found := map[string]bool{}
	for queue := slices.Clone(paths); len(queue) > 0; queue = queue[1:] {
		if _, ok := known[queue[0]]; !ok {
			known[queue[0]] = hcl.OutlineOf(queue[0])
		}
		for _, source := range known[queue[0]].Sources {
			if !found[source] {
				found[source], queue = true, append(queue, source)
			}
		}
	}
	return found
}

// realPath returns the absolute path of a directory without symbolic links, or dir if it cannot be found.
func realPath(dir string) string {
	path, err := filepath.Abs(dir)
	if err == nil {
		path, err = filepath.EvalSymlinks(path)
	}
	if err != nil {
		return dir
	}
	return path
}

// within reports whether a path is at or below one of some directories.
func within(path string, dirs map[string]bool) bool {
	for !dirs[path] && path != filepath.Dir(path) {
		path = filepath.Dir(path)
	}
	return dirs[path]
}
