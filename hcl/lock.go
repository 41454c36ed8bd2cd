package hcl

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/hcl/v2/hclwrite"
	"github.com/zclconf/go-cty/cty"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/hcl/internal/diag"
	"github.com/berthdev/berth/hcl/internal/syntax"
)

// LockFile is the name of the file in the configuration's directory that pins remote modules, the
// resource types of the cluster and the programs for machines. It begins with a dot, so that it does
// not belong to the configuration.
const LockFile = ".berth.lock.hcl"

// Lock is the content of a lock file.
type Lock struct {
	Modules  []Locked
	Types    []LockedType
	Programs []LockedProgram
}

// Locked is a pinned source: its state when it was last fetched.
type Locked struct {
	Source string // without the subdirectory: git::https://example.com/net.git?ref=v1
	Ref    string // requested reference; empty: the default branch
	Commit string
	Hash   string // of the files, h1:…
	// Version takes the place of Commit for a module that is part of the program.
	Version string
}

// LockedType is a resource type as the cluster had it when it was last fetched.
type LockedType struct {
	Name string
	Hash string // see HashOfType
}

// LockedProgram is an archive or a package of Berth that is installed on machines.
type LockedProgram struct {
	File string // berth_0.2.0_linux_amd64.tar.gz
	Hash string // sha256:…
}

const lockHead = `# Written by "berth init"; commit it with the configuration.
# "berth init --upgrade" looks at the sources again.
`

// FormatLock returns the text of a lock file, sorted by source and name.
func FormatLock(lock Lock) []byte {
	locked := slices.Clone(lock.Modules)
	slices.SortFunc(locked, func(a, b Locked) int { return strings.Compare(a.Source, b.Source) })
	f := hclwrite.NewEmptyFile()
	for _, l := range locked {
		f.Body().AppendNewline()
		b := f.Body().AppendNewBlock("module", []string{l.Source}).Body()
		if l.Ref != "" {
			b.SetAttributeValue("ref", cty.StringVal(l.Ref))
		}
		if l.Version != "" {
			b.SetAttributeValue("version", cty.StringVal(l.Version))
		} else {
			b.SetAttributeValue("commit", cty.StringVal(l.Commit))
		}
		b.SetAttributeValue("hash", cty.StringVal(l.Hash))
	}
	types := slices.Clone(lock.Types)
	slices.SortFunc(types, func(a, b LockedType) int { return strings.Compare(a.Name, b.Name) })
	for _, l := range types {
		f.Body().AppendNewline()
		f.Body().AppendNewBlock(string(object.KindResourceType), []string{l.Name}).Body().SetAttributeValue("hash", cty.StringVal(l.Hash))
	}
	programs := slices.Clone(lock.Programs)
	slices.SortFunc(programs, func(a, b LockedProgram) int { return strings.Compare(a.File, b.File) })
	for _, l := range programs {
		f.Body().AppendNewline()
		f.Body().AppendNewBlock("program", []string{l.File}).Body().SetAttributeValue("hash", cty.StringVal(l.Hash))
	}
	return append([]byte(lockHead), hclwrite.Format(f.Bytes())...)
}

// ReadLock reads the lock file of a directory. If there is none, nothing is pinned.
func ReadLock(dir string) (Lock, object.Diagnostics) {
	text, err := ReadFile(filepath.Join(dir, LockFile))
	if os.IsNotExist(err) {
		return Lock{}, nil
	}
	if err != nil {
		return Lock{}, object.Diagnostics{fault("Cannot read the lock file", "%v.", err)}
	}
	src := &syntax.Source{Name: filepath.ToSlash(shownPath(dir, LockFile)), Data: text}
	b, diags := parse(src, false)
	var out Lock
	bad := func(at syntax.Span, detail string, args ...any) {
		diags = append(diags, diag.At(src.Range(at), "Invalid lock file", "%s Restore the file from version control, or create it again: berth init --upgrade", fmt.Sprintf(detail, args...)))
	}
	for i := range b.Attrs {
		bad(b.Attrs[i].NameAt, "%q is outside a block; there are blocks only.", b.Attrs[i].Name)
	}
	seen := map[string]bool{}
	for i := range b.Blocks {
		k := &b.Blocks[i]
		isType := k.Kind == string(object.KindResourceType)
		isProgram := k.Kind == "program"
		onlyHash := isType || isProgram
		if k.Kind != "module" && !onlyHash || len(k.Labels) != 1 {
			bad(k.Head, "A lock file has blocks module \"SOURCE\" { … }, resource_type \"NAME\" { … } and program \"FILE\" { … } only.")
			continue
		}
		name := k.Labels[0]
		if seen[k.Kind+" "+name] {
			bad(k.Head, "%s stands twice.", name)
		}
		seen[k.Kind+" "+name] = true
		l := Locked{Source: name}
		fields := map[string]*string{"ref": &l.Ref, "commit": &l.Commit, "version": &l.Version, "hash": &l.Hash}
		if onlyHash {
			fields = map[string]*string{"hash": &l.Hash}
		}
		for j := range k.Body.Attrs {
			a := &k.Body.Attrs[j]
			to := fields[a.Name]
			if to == nil {
				bad(a.NameAt, "There is no attribute %q.", a.Name)
				continue
			}
			v, d := a.Value(nil)
			if d.HasErrors() || v.IsNull() || !v.IsKnown() || v.Type() != cty.String {
				bad(a.ExprAt, "%s is a string.", a.Name)
				continue
			}
			*to = v.AsString()
		}
		switch {
		case onlyHash && l.Hash == "":
			bad(k.Head, "The hash of %s is missing.", name)
		case isType:
			out.Types = append(out.Types, LockedType{Name: name, Hash: l.Hash})
			continue
		case isProgram:
			out.Programs = append(out.Programs, LockedProgram{File: name, Hash: l.Hash})
			continue
		case l.Commit+l.Version == "" || l.Hash == "":
			bad(k.Head, "The commit or the hash of %s is missing.", l.Source)
		}
		out.Modules = append(out.Modules, l)
	}
	return out, fromHCL(diags, map[string][]byte{src.Name: src.Data})
}
