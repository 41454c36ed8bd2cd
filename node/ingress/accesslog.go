package ingress

import (
	"context"
	"encoding/json"
	"io"
	"mime"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/DeRuina/timberjack"
)

// LogFile returns a writer for an access log that is rotated when it reaches a size. Old files are
// compressed; the oldest are removed if there are more than keep.
func LogFile(path string, megabytes, keep int) io.WriteCloser {
	return &timberjack.Logger{Filename: path, MaxSize: megabytes, MaxBackups: keep, Compression: "gzip", FileMode: 0o600}
}

// log writes the request's line. It omits the query, which may contain tokens.
func (x *exchange) log(took time.Duration) {
	if x.s.access == nil {
		return
	}
	l := x.logged[:0]
	l = append(l, `{"time":"`...)
	l = line(x.began.UTC().AppendFormat(l, "2006-01-02T15:04:05.000000Z")).raw(`"`)
	l = l.text("id", x.id).raw(`,"client":"`)
	l = line(x.client.AppendTo(l)).raw(`"`)
	l = l.text("method", x.r.Method).text("host", x.r.Host).text("path", x.r.URL.Path).text("protocol", x.r.Proto)
	l = strconv.AppendBool(l.raw(`,"tls":`), x.r.TLS != nil)
	l = l.number("status", int64(x.w.status)).number("bytes_in", max(x.r.ContentLength, 0)).number("bytes_out", x.w.bytes)
	l = strconv.AppendFloat(l.raw(`,"seconds":`), took.Seconds(), 'f', 6, 64)
	if x.route != nil {
		l = l.text("ingress", x.route.front.name).text("route", x.route.label)
	}
	if x.chosen != nil {
		l = l.text("service", x.chosen.service)
	}
	if x.to != nil {
		l = l.text("pod", x.to.up.key.pod).text("upstream", x.to.up.key.address)
	}
	if len(x.tried) > 0 {
		l = l.number("retries", int64(len(x.tried)))
	}
	if x.held > 0 {
		l = strconv.AppendFloat(l.raw(`,"held_seconds":`), x.held.Seconds(), 'f', 3, 64)
	}
	referrer, _, _ := strings.Cut(x.r.Referer(), "?")
	l = l.optional("user_agent", x.r.UserAgent()).optional("referrer", referrer)
	switch {
	case x.err != nil:
		l = l.text("error", x.err.Error())
	case x.why != "":
		l = l.text("error", x.why)
	}
	x.logged = l.raw("}\n")
	x.s.access.add(x.logged)
}

// line is a JSON object being built. It is written by hand for speed, since there is one for each
// request: log/slog took a twentieth of the ingress' time.
type line []byte

func (l line) raw(s string) line { return append(l, s...) }

func (l line) number(name string, n int64) line {
	return strconv.AppendInt(append(append(append(l, `,"`...), name...), `":`...), n, 10)
}

func (l line) text(name, value string) line {
	l = append(append(append(l, `,"`...), name...), `":`...)
	for i := range len(value) {
		if c := value[i]; c < ' ' || c > '~' || c == '"' || c == '\\' {
			quoted, _ := json.Marshal(value) // strings can always be encoded
			return append(l, quoted...)
		}
	}
	return append(append(append(l, '"'), value...), '"')
}

// optional adds the start of a header, unless it is empty.
func (l line) optional(name, value string) line {
	const longest = 256
	if value == "" {
		return l
	}
	return l.text(name, value[:min(len(value), longest)])
}

// lines buffers lines of the access log, so that no request waits for the disk.
type lines struct {
	w     io.Writer
	due   *time.Timer // started by the first line in the buffer
	mu    sync.Mutex
	b     []byte
	spare []byte // the buffer that was written last; used only by run
}

func newLines(w io.Writer) *lines { return &lines{w: w, due: time.NewTimer(linesWait)} }

const (
	linesSize  = 64 << 10 // a buffer of this size is written at once
	linesLimit = 4 << 20  // further lines are dropped while the disk does not respond
	linesWait  = 200 * time.Millisecond
)

func (l *lines) add(p []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	before := len(l.b)
	if before >= linesLimit {
		return
	}
	l.b = append(l.b, p...)
	switch {
	case before < linesSize && len(l.b) >= linesSize:
		l.due.Reset(0)
	case before == 0:
		l.due.Reset(linesWait)
	}
}

// flush writes the buffer. After an error the lines are dropped: requests are served without a log, too.
func (l *lines) flush() {
	l.mu.Lock()
	l.b, l.spare = l.spare[:0], l.b
	l.mu.Unlock()
	if len(l.spare) > 0 {
		_, _ = l.w.Write(l.spare)
	}
}

// run flushes each line after at most linesWait, until ctx ends, and then once more. It sleeps while the buffer is empty.
func (l *lines) run(ctx context.Context) {
	for ended := false; !ended; {
		select {
		case <-l.due.C:
		case <-ctx.Done():
			ended = true
		}
		l.flush()
	}
}

// compressible reports whether a content type gets smaller with gzip. Event streams and gRPC are
// excluded, since each of their messages must arrive immediately.
func compressible(contentType string) bool {
	kind, _, err := mime.ParseMediaType(contentType)
	if err != nil || kind == "text/event-stream" {
		return false
	}
	switch kind {
	case "application/json", "application/javascript", "application/xml", "application/wasm", "application/manifest+json", "image/svg+xml", "application/graphql", "font/ttf", "font/otf":
		return true
	}
	return strings.HasPrefix(kind, "text/") || strings.HasSuffix(kind, "+json") || strings.HasSuffix(kind, "+xml")
}
