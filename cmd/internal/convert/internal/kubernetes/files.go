package kubernetes

import (
	"cmp"
	"path"
	"strconv"

	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
)

// files translates a volume of config maps and secrets. Each source has a configMap, a secret, or something that is lost.
func (p *pod) files(name string, v *volume, sources []*input.Node, defaultMode *input.Node) {
	v.block = p.newVolume(name)
	mode := p.fileMode(defaultMode.IntOr(0o644))
	hasFiles := false
	for _, source := range sources {
		kind, from := "ConfigMap", source.Get("configMap")
		if from == nil {
			kind, from = "Secret", source.Get("secret")
		}
		if from == nil {
			for _, other := range source.Entries() {
				p.Lost(v.block, other, "The files of the %s source are missing from the volume %s.", other.Key, name)
			}
			continue
		}
		optional, items := from.Get("optional").True(), from.Get("items").Items()
		x := p.content(kind, p.w.namespace, cmp.Or(from.Get("secretName"), from.Get("name")), optional)
		addSource := func() *draft.Block {
			hasFiles = true
			return v.block.In("projected").Add("source", "").Set(string(x.Kind), x.Ref("name"))
		}
		switch {
		case x == nil:
			from.Done()
			continue
		case len(items) > 0:
		case len(sources) == 1:
			hasFiles, v.content = true, x
			v.block.Set(string(x.Kind), x.Ref("name"))
		default:
			x.whole()
			addSource()
			v.projected = append(v.projected, x.keys...)
		}
		for _, item := range items {
			if x.use(item.Get("key").Text(), optional) {
				v.projected = append(v.projected, p.item(addSource(), item))
			}
			item.Done()
		}
		p.infoOnce(cmp.Or(from.Get("secretName"), from.Get("name")), changedFiles)
	}
	if !hasFiles {
		v.block.Add("empty_dir", "")
		return
	}
	v.block.Set("mode", mode)
	if p.fsGroup >= 0 {
		v.block.Set("owner", draft.Text(":"+strconv.Itoa(p.fsGroup)))
	}
}

// item fills the source block for one key, and returns the path of its file.
func (p *pod) item(b *draft.Block, n *input.Node) string {
	key, file := n.Get("key").Text(), path.Clean(n.Get("path").Text())
	b.Set("key", draft.Literal(key))
	if file != key {
		b.Set("path", draft.Literal(file))
	}
	if mode, ok := n.Get("mode").Int(); ok {
		b.Set("mode", p.fileMode(mode))
	}
	return file
}

// fileMode returns the mode that the kubelet gives a file: the fsGroup can always read it.
func (p *pod) fileMode(mode int) draft.Expr {
	if p.fsGroup >= 0 {
		mode |= 0o440
	}
	return draft.Mode(mode & 0o777)
}
