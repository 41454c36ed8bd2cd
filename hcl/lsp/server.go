package lsp

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"sync"

	"github.com/creachadair/jrpc2"
	"github.com/creachadair/jrpc2/channel"

	"github.com/berthdev/berth/hcl"
)

// Options configures a server.
type Options struct {
	// Load returns the options for evaluating the configuration of a directory. The server sets
	// Overlay and Unset.
	Load func(dir string) hcl.Options
	// Version is sent to the editor.
	Version string
	// Log receives internal errors of the server; editors show it.
	Log io.Writer
}

// ErrEnded is returned by Serve if the editor has disconnected without a shutdown request.
var ErrEnded = errors.New("the editor disconnected without shutting the server down")

var errNoTypes = errors.New("there are no types of the cluster")

// Error codes that the protocol adds to those of JSON-RPC.
const (
	codeNotInitialized jrpc2.Code = -32002
	codeCancelled      jrpc2.Code = -32800
)

// Serve answers an editor until it sends exit, its end of the pipe closes, or ctx ends.
func Serve(ctx context.Context, in io.Reader, out io.Writer, o Options) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	s := &server{
		o: o, w: &workspace{open: map[string]*document{}, saved: map[string]savedFile{}},
		dirty: make(chan struct{}, 1), exit: make(chan struct{}), published: map[string]bool{},
	}
	s.w.types = func(dir, name string) (hcl.FetchedType, error) {
		if find := o.Load(dir).Types; find != nil {
			return find(name)
		}
		return hcl.FetchedType{}, errNoTypes
	}
	s.w.modules = func(dir, source string) string {
		find := o.Load(dir).Modules
		if find == nil {
			return ""
		}
		module, _ := find(source) // the diagnostics report the error
		return module.Dir
	}
	s.rpc = jrpc2.NewServer(s, &jrpc2.ServerOptions{
		AllowPush: true, DisableBuiltin: true, Concurrency: 4,
		NewContext: func() context.Context { return ctx },
	})
	s.rpc.Start(lenient{channel.Header("")(in, unclosed{out})})
	var work sync.WaitGroup
	work.Go(func() { s.diagnose(ctx) })
	defer work.Wait()
	defer cancel()
	gone := make(chan error, 1)
	go func() { gone <- s.rpc.Wait() }() // does not block Serve: a read from a pipe cannot be interrupted
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-s.exit:
	case err := <-gone:
		if err != nil {
			return err
		}
	}
	if s.state() != stopped {
		return ErrEnded
	}
	return nil
}

// unclosed is a writer that belongs to the caller and stays open.
type unclosed struct{ io.Writer }

func (unclosed) Close() error { return nil }

// lenient accepts messages with any content type, since old editors send one.
type lenient struct{ channel.Channel }

func (l lenient) Recv() ([]byte, error) {
	b, err := l.Channel.Recv()
	var mismatch *channel.ContentTypeMismatchError
	if errors.As(err, &mismatch) {
		err = nil
	}
	return b, err
}

// phase is the state of the connection.
type phase int

const (
	fresh   phase = iota // initialize was not called yet
	serving              // after initialize
	stopped              // shutdown was called; exit follows
)

type server struct {
	o   Options
	w   *workspace
	rpc *jrpc2.Server

	mu       sync.Mutex
	phase    phase
	snippets bool

	dirty     chan struct{} // has an element if something has changed
	exit      chan struct{}
	once      sync.Once
	published map[string]bool // files with published diagnostics; used only by diagnose
}

func (s *server) state() phase {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.phase
}

// Assign returns the handler of a method. As the protocol requires, unknown requests get an error
// and unknown notifications are ignored.
func (s *server) Assign(_ context.Context, method string) jrpc2.Handler {
	return func(ctx context.Context, req *jrpc2.Request) (result any, err error) {
		defer func() {
			if r := recover(); r != nil { // a failed request must not end the server
				fmt.Fprintf(s.o.Log, "berth lsp: %s: %v\n%s", method, r, debug.Stack())
				result, err = nil, jrpc2.Errorf(jrpc2.InternalError, "%s failed: %v", method, r)
			}
		}()
		if method == "exit" {
			s.once.Do(func() { close(s.exit) })
			return nil, nil
		}
		phase := s.state()
		switch known := s.methods()[method]; {
		case phase == fresh && method != "initialize":
			return nil, jrpc2.Errorf(codeNotInitialized, "%s came before initialize", method)
		case phase == stopped:
			return nil, jrpc2.Errorf(jrpc2.InvalidRequest, "%s came after shutdown", method)
		case phase == serving && method == "initialize":
			return nil, jrpc2.Errorf(jrpc2.InvalidRequest, "initialize came twice")
		case known == nil:
			return nil, jrpc2.Errorf(jrpc2.MethodNotFound, "no method %q", method)
		default:
			if result, err = known(req); ctx.Err() != nil {
				return nil, jrpc2.Errorf(codeCancelled, "cancelled")
			}
			return result, err
		}
	}
}

func (s *server) methods() map[string]func(*jrpc2.Request) (any, error) {
	return map[string]func(*jrpc2.Request) (any, error){
		"initialize":                       s.initialize,
		"initialized":                      nothing,
		"shutdown":                         s.shutdown,
		"$/cancelRequest":                  s.cancel,
		"$/setTrace":                       nothing,
		"workspace/didChangeConfiguration": nothing,
		"workspace/didChangeWatchedFiles":  s.changed,
		"textDocument/didOpen":             s.didOpen,
		"textDocument/didChange":           s.didChange,
		"textDocument/didSave":             s.changed,
		"textDocument/didClose":            s.didClose,
		"textDocument/hover":               s.hover,
		"textDocument/completion":          s.completion,
		"textDocument/definition":          s.definition,
		"textDocument/formatting":          s.formatting,
		"textDocument/documentSymbol":      s.symbols,
	}
}

func nothing(*jrpc2.Request) (any, error) { return nil, nil }

// params decodes the parameters of a request and ignores unknown ones.
func params[T any](req *jrpc2.Request) (T, error) {
	var p T
	if err := json.Unmarshal([]byte(req.ParamString()), &p); err != nil {
		return p, jrpc2.Errorf(jrpc2.InvalidParams, "%s: %v", req.Method(), err)
	}
	return p, nil
}

func (s *server) initialize(req *jrpc2.Request) (any, error) {
	p, err := params[initializeParams](req)
	if err != nil {
		return nil, err
	}
	s.mu.Lock()
	s.phase, s.snippets = serving, p.Capabilities.TextDocument.Completion.CompletionItem.SnippetSupport
	s.mu.Unlock()
	return map[string]any{
		"serverInfo": map[string]string{"name": "berth", "version": s.o.Version},
		"capabilities": map[string]any{
			"positionEncoding":           "utf-16",
			"textDocumentSync":           map[string]any{"openClose": true, "change": 2, "save": map[string]bool{"includeText": false}},
			"completionProvider":         map[string]any{"triggerCharacters": []string{".", "\""}},
			"hoverProvider":              true,
			"definitionProvider":         true,
			"documentFormattingProvider": true,
			"documentSymbolProvider":     true,
		},
	}, nil
}

func (s *server) shutdown(*jrpc2.Request) (any, error) {
	s.mu.Lock()
	s.phase = stopped
	s.mu.Unlock()
	return nil, nil
}

func (s *server) cancel(req *jrpc2.Request) (any, error) {
	p, err := params[struct {
		ID json.RawMessage `json:"id"`
	}](req)
	if err != nil {
		return nil, err
	}
	s.rpc.CancelRequest(string(p.ID))
	return nil, nil
}

// changed requests a check of all open directories.
func (s *server) changed(*jrpc2.Request) (any, error) {
	select {
	case s.dirty <- struct{}{}:
	default: // a check was requested already
	}
	return nil, nil
}

func (s *server) didOpen(req *jrpc2.Request) (any, error) {
	p, err := params[openParams](req)
	if err != nil {
		return nil, err
	}
	if path := pathOf(p.TextDocument.URI); path != "" {
		s.w.set(path, &document{uri: p.TextDocument.URI, path: path, version: p.TextDocument.Version, text: []byte(p.TextDocument.Text)})
	}
	return s.changed(req)
}

func (s *server) didChange(req *jrpc2.Request) (any, error) {
	p, err := params[changeParams](req)
	if err != nil {
		return nil, err
	}
	d, err := s.find(p.documentParams)
	if err != nil {
		return nil, err
	}
	text := d.text
	for _, c := range p.ContentChanges {
		if c.Range == nil {
			text = []byte(c.Text)
			continue
		}
		start, end := offset(text, c.Range.Start), offset(text, c.Range.End)
		if end < start {
			return nil, jrpc2.Errorf(jrpc2.InvalidParams, "a change ends before it begins")
		}
		next := make([]byte, 0, len(text)-(end-start)+len(c.Text))
		next = append(append(append(next, text[:start]...), c.Text...), text[end:]...)
		text = next
	}
	s.w.set(d.path, &document{uri: d.uri, path: d.path, version: p.TextDocument.Version, text: text})
	return s.changed(req)
}

func (s *server) didClose(req *jrpc2.Request) (any, error) {
	p, err := params[documentParams](req)
	if err != nil {
		return nil, err
	}
	s.w.set(pathOf(p.TextDocument.URI), nil)
	return s.changed(req)
}

// find returns an open document.
func (s *server) find(p documentParams) (*document, error) {
	if d := s.w.document(pathOf(p.TextDocument.URI)); d != nil {
		return d, nil
	}
	return nil, jrpc2.Errorf(jrpc2.InvalidParams, "%s is not open", p.TextDocument.URI)
}

// ask reads a request about a position; it returns nil for files that are not configurations in
// HCL's native syntax.
func (s *server) ask(req *jrpc2.Request) (*request, error) {
	p, err := params[positionParams](req)
	if err != nil {
		return nil, err
	}
	d, err := s.find(p.documentParams)
	if err != nil || !outlines(d.path) {
		return nil, err
	}
	s.mu.Lock()
	snippets := s.snippets
	s.mu.Unlock()
	return s.w.ask(d, p.Position, snippets), nil
}

func (s *server) hover(req *jrpc2.Request) (any, error) {
	q, err := s.ask(req)
	if err != nil || q == nil {
		return nil, err
	}
	if h := q.hover(); h != nil {
		return h, nil
	}
	return nil, nil
}

func (s *server) completion(req *jrpc2.Request) (any, error) {
	q, err := s.ask(req)
	if err != nil {
		return nil, err
	}
	list := completionList{Items: []completionItem{}}
	if q != nil {
		list.Items = append(list.Items, q.complete()...)
	}
	return list, nil
}

func (s *server) definition(req *jrpc2.Request) (any, error) {
	q, err := s.ask(req)
	if err != nil || q == nil {
		return nil, err
	}
	return append([]location{}, q.definition()...), nil
}

func (s *server) symbols(req *jrpc2.Request) (any, error) {
	p, err := params[documentParams](req)
	if err != nil {
		return nil, err
	}
	d, err := s.find(p)
	if err != nil || !outlines(d.path) {
		return []documentSymbol{}, err
	}
	o := d.outline()
	return o.symbols(o.root), nil
}

// formatting returns edits for the lines that change. A file with syntax errors is not changed; its
// diagnostics were published.
func (s *server) formatting(req *jrpc2.Request) (any, error) {
	p, err := params[documentParams](req)
	if err != nil {
		return nil, err
	}
	d, err := s.find(p)
	if err != nil {
		return nil, err
	}
	edits := []textEdit{}
	if after, diags := hcl.FormatSource(d.path, d.text); formattable(d.path) && !diags.HasErrors() {
		edits = append(edits, edit(d.text, after)...)
	}
	return edits, nil
}
