package hcl

import (
	"path/filepath"
	"slices"

	"github.com/zclconf/go-cty/cty"
	"github.com/zclconf/go-cty/cty/convert"
)

// allowBuilds is the attribute of a root module block that allows the builds of all remote modules below it.
const allowBuilds = "allow_builds"

// checkRemote limits the images of remote modules, whose authors choose what runs on the user's machine.
func (d imageDecoder) checkRemote(image Image) {
	locked := d.run.home.root
	if locked == "" {
		return
	}
	var outermost, firstRemote *run
	for m := d.run; m.parent != nil; m = m.parent {
		outermost = m
		if m.home.root != "" {
			firstRemote = m
		}
	}
	isTrusted := slices.Contains(d.run.lib.trusted, firstRemote.home.root) // no other remote module chooses its inputs
	if !isTrusted && !d.checkAllowed(outermost) {
		return
	}
	switch {
	case image.Context == "": // it is invalid or unknown
	case !resolvesInside(locked, image.Context):
		d.fail("context", "Context outside the module", "The context, or a symbolic link in its path, leads out of the module. A remote module can build only the files that the lock file pins.")
	case !resolvesInside(locked, image.Dockerfile):
		d.fail("dockerfile", "Dockerfile outside the module", "The Dockerfile, or a symbolic link in its path, leads out of the module. A remote module can build only the files that the lock file pins.")
	}
	for _, name := range keys(image.Secrets) {
		if value, _ := image.Secrets[name].Reveal(); !firstRemote.hasInput(value) {
			d.fail("secrets", "Build secret is not an input", "A remote module can use only its inputs as build secrets, unchanged. Pass the value of %s to %s.", name, calledAt(firstRemote.from.blk))
		}
	}
	if !firstRemote.hasInput(image.Push) {
		d.fail("push", "Repository is not an input", "A push uses your registry login, so a remote module cannot choose the repository. Pass its whole name to %s.", calledAt(firstRemote.from.blk))
	}
}

// checkAllowed reports whether the root configuration allows builds in an instance of one of its modules.
func (d imageDecoder) checkAllowed(m *run) bool {
	k := m.from.blk
	if given := m.given[allowBuilds].value; given != cty.NilVal {
		given, _ = given.UnmarkDeep()
		if !given.IsKnown() {
			d.work.NotKnown(k.Body.Src, k.Head, nil)
			return false
		}
		if allowed, err := convert.Convert(given, cty.Bool); err == nil && allowed.RawEquals(cty.True) {
			return true
		}
	}
	src := d.block.src
	d.work.Fail(k.Body.Src, k.Head, nil, "Builds are not allowed",
		"The image %q at %s:%d belongs to a remote module, and its Dockerfile would run on your machine. If you trust the module, add allow_builds = true to this block.",
		d.block.name, src.Name, src.Line(d.block.at.Start))
	return false
}

// resolvesInside reports whether a path lies in root after its links are resolved. For a path that cannot be
// resolved, and therefore cannot be read either, its text decides.
func resolvesInside(root, path string) bool {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		path = resolved
	}
	return inside(root, path)
}

// hasInput reports whether a text is empty, or is one of the strings that an instance of a module was given.
func (r *run) hasInput(text string) bool {
	for _, g := range r.given {
		if g.value == cty.NilVal {
			continue
		}
		input, _ := g.value.UnmarkDeep()
		for _, v := range cty.DeepValues(input) {
			if v.RawEquals(cty.StringVal(text)) {
				return true
			}
		}
	}
	return text == ""
}
