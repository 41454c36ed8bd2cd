package api

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"sync"

	"github.com/danielgtaylor/huma/v2"

	"github.com/berthdev/berth/cluster/api/internal/serve"
)

// pageAnswer is an answer that is written while it is produced, so that it needs little memory,
// however long it is and however slowly it is read.
type pageAnswer struct {
	ContentType string `header:"Content-Type"`
	Body        func(huma.Context)
}

// items writes the parts of a page.
type items struct {
	*bufio.Writer
	encoder *json.Encoder
	n       int
}

var pageBuffers = sync.Pool{New: func() any { return bufio.NewWriterSize(nil, serve.ChunkSize) }}

// newPage returns a JSON document that write produces.
func newPage(write func(*items) error) *pageAnswer {
	return &pageAnswer{ContentType: "application/json", Body: func(c huma.Context) {
		out := pageBuffers.Get().(*bufio.Writer)
		body := &pageBody{c: c}
		out.Reset(body)
		defer func() {
			out.Reset(io.Discard)
			pageBuffers.Put(out)
		}()
		err := write(&items{Writer: out, encoder: json.NewEncoder(out)})
		if err == nil {
			err = out.Flush()
		}
		if err == nil {
			err = body.Close()
		}
		if err != nil {
			panic(http.ErrAbortHandler) // the client must not take half a page for a whole one
		}
	}}
}

// add writes the next value of a list.
func (w *items) add(v any) error {
	if w.n++; w.n > 1 {
		if err := w.WriteByte(','); err != nil {
			return err
		}
	}
	return w.encoder.Encode(v)
}
