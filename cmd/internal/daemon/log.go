package daemon

import (
	"io"
	"log/slog"
)

// NewLogger returns the logger of a master or node. format is "json", or anything else for text.
func NewLogger(w io.Writer, format string, level slog.Level) *slog.Logger {
	options := &slog.HandlerOptions{Level: level}
	if format == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}
