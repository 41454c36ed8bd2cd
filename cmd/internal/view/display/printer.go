package display

import (
	"bytes"
	"fmt"
	"io"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
)

// Printer writes lines through a Writer, and keeps the first write error.
type Printer struct {
	Options
	w   io.Writer
	err error
}

// NewPrinter returns a Printer that writes to w.
func NewPrinter(w io.Writer, o Options) *Printer { return &Printer{Options: o, w: NewWriter(w)} }

// Err returns the first write error. Nothing is written after it.
func (p *Printer) Err() error { return p.err }

// Printf prints a formatted text.
func (p *Printer) Printf(format string, args ...any) {
	if p.err == nil {
		_, p.err = fmt.Fprintf(p.w, format, args...)
	}
}

// Line prints the parts and a newline.
func (p *Printer) Line(parts ...string) {
	if p.WrapLines {
		p.wrapped(strings.Join(parts, ""))
		return
	}
	for _, s := range parts {
		p.text(s)
	}
	p.text("\n")
}

func (p *Printer) text(s string) {
	if p.err == nil {
		_, p.err = io.WriteString(p.w, s)
	}
}

// Log prints lines that are quoted from a log.
func (p *Printer) Log(lines []string) {
	for _, l := range lines {
		p.Line(p.Paint(Dim, "  | "), l)
	}
}

// Parallel prints n items in order. It calls item concurrently, with printers that buffer the text.
func (p *Printer) Parallel(n int, item func(part *Printer, i int)) {
	const some = 128
	parts := make([]bytes.Buffer, (n+some-1)/some)
	var next atomic.Int64
	var g sync.WaitGroup
	for range min(len(parts), runtime.GOMAXPROCS(0)) {
		g.Go(func() {
			part, size := Printer{Options: p.Options}, 0
			for i := int(next.Add(1)) - 1; i < len(parts); i = int(next.Add(1)) - 1 {
				part.w = &parts[i]
				parts[i].Grow(size + size/8)
				for j := i * some; j < min((i+1)*some, n); j++ {
					item(&part, j)
				}
				size = parts[i].Len() // an estimate for the next part
			}
		})
	}
	g.Wait()
	for i := 0; i < len(parts) && p.err == nil; i++ {
		_, p.err = p.w.Write(parts[i].Bytes())
	}
}
