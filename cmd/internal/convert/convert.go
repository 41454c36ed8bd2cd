package convert

import (
	"cmp"
	"context"
	"errors"
	"io"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/convert/internal/compose"
	"github.com/berthdev/berth/cmd/internal/convert/internal/draft"
	"github.com/berthdev/berth/cmd/internal/convert/internal/input"
	"github.com/berthdev/berth/cmd/internal/convert/internal/kubernetes"
)

// Options says what to convert.
type Options struct {
	// Paths are files, directories, or "-" for Stdin. Relative ones begin at Dir.
	Paths []string
	Dir   string
	Stdin io.Reader
	// Stack and Namespace override the names that come from the input. The absolute path Out names the stack
	// if the input has no name, and build contexts are relative to it.
	Stack, Namespace, Out string
	// EnvFiles and Profiles are for Compose.
	EnvFiles, Profiles []string
	// ReadImages finds out which Compose services have data. If it is nil, any pulled image may have some.
	ReadImages ImageReader
}

// What a conversion needs to know about images.
type (
	Image       = compose.Image
	ImageReader = compose.ImageReader
)

// The parts of a result.
type (
	File     = draft.File
	Note     = draft.Note
	NoteKind = draft.NoteKind
)

// The kinds of notes, by decreasing importance.
const (
	Lost  = draft.Lost
	Value = draft.Value
	Check = draft.Check
	Info  = draft.Info
)

// Result is a configuration that has not been written yet, and its report.
type Result struct {
	Format    string `json:"format"` // compose or kubernetes
	Stack     string `json:"stack"`
	Namespace string `json:"namespace"`
	// Converted and Total count the services or objects of the input; Unit is the word for one of them.
	Converted int    `json:"converted"`
	Total     int    `json:"total"`
	Unit      string `json:"-"`
	Notes     []Note `json:"notes"`
	Files     []File `json:"-"`
}

// Count returns the number of notes of a kind.
func (r *Result) Count(kind NoteKind) int {
	n := 0
	for _, note := range r.Notes {
		if note.Kind == kind {
			n++
		}
	}
	return n
}

// Convert reads the input and translates it. It writes nothing.
func Convert(ctx context.Context, o Options) (*Result, object.Diagnostics) {
	in, err := read(o)
	if err != nil {
		return nil, diagnose(err)
	}
	privacy := input.NewPrivacy(ctx)
	privacy.Classify(in.dir, in.names)
	var c *draft.Config
	format := "compose"
	if len(in.compose) > 0 {
		source := compose.Source{
			Dir: in.dir, Out: o.Out, Files: in.compose, EnvFiles: o.EnvFiles, Profiles: o.Profiles,
			Privacy: privacy, ReadImages: o.ReadImages,
		}
		c, err = compose.Convert(ctx, source, o.Stack, o.Namespace)
	} else {
		format = "kubernetes"
		c, err = kubernetes.Convert(in.manifests, privacy, cmp.Or(o.Stack, draft.Name(cmp.Or(in.name, nameOf(o.Out)))), o.Namespace)
	}
	if err != nil {
		return nil, diagnose(err)
	}
	for _, n := range in.skipped {
		c.Info(nil, n, "The file is neither a Compose file nor a manifest, so it is left out.")
	}
	r := &Result{Format: format, Stack: c.Stack, Namespace: c.Namespace, Converted: c.Converted, Total: c.Total, Unit: c.Unit, Files: c.Files(in.shown)}
	c.CheckLeaks(r.Files)
	r.Notes = append([]Note{}, c.Notes()...)
	return r, nil
}

// Paths returns the names of the files.
func (r *Result) Paths() []string {
	var out []string
	for _, f := range r.Files {
		out = append(out, f.Path)
	}
	return out
}

// diagnose converts an error. It does not quote the line, because that may have a password.
func diagnose(err error) object.Diagnostics {
	d := object.Diagnostic{Severity: object.SeverityError, Summary: "Cannot convert", Detail: err.Error(), Cause: err}
	if e := new(input.Error); errors.As(err, &e) {
		d.Summary, d.Detail = e.Summary, e.Detail
		if at := (object.Position{Line: e.Line, Column: 1}); e.Line > 0 {
			d.Range = &object.Range{File: e.File, Start: at, End: at}
		} else {
			d.Path = e.File
		}
	}
	return object.Diagnostics{d}
}
