package daemon

import (
	"fmt"
	"io"
	"log/slog"
	"unicode"
	"unicode/utf16"
	"unicode/utf8"

	"google.golang.org/grpc/grpclog"
)

// NewLogger returns the logger of a master or node. format is "json", or anything else for text.
func NewLogger(w io.Writer, format string, level slog.Level) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if format == "json" {
		options.ReplaceAttr = asText
		return slog.New(slog.NewJSONHandler(printable{w}, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// asText gives durations, references and other values the form that they have in the text format.
// The JSON handler would write nanoseconds, or the fields of a struct.
func asText(_ []string, a slog.Attr) slog.Attr {
	if kind := a.Value.Kind(); kind == slog.KindDuration || kind == slog.KindAny {
		if _, isList := a.Value.Any().([]string); !isList {
			a.Value = slog.StringValue(fmt.Sprintf("%+v", a.Value.Any()))
		}
	}
	return a
}

// printable writes lines of JSON with escapes for the characters that JSON allows and that control a
// terminal or are invisible.
type printable struct{ to io.Writer }

func (p printable) Write(line []byte) (int, error) {
	out := make([]byte, 0, len(line))
	for _, r := range string(line) {
		if r == '\n' || unicode.IsPrint(r) {
			out = utf8.AppendRune(out, r)
			continue
		}
		for _, unit := range utf16.AppendRune(nil, r) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
	}
	if _, err := p.to.Write(out); err != nil {
		return 0, err
	}
	return len(line), nil
}

// CaptureLibraries sends what libraries would write to standard error to a logger: the messages of
// package log, which net/http uses, and the errors of gRPC. It has to be called before they are used.
func CaptureLibraries(log *slog.Logger) {
	slog.SetDefault(log)
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, slog.NewLogLogger(log.Handler(), slog.LevelError).Writer()))
}
