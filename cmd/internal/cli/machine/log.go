package machine

import (
	"context"
	"errors"
	"io"
	stdlog "log"
	"log/slog"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/daemon"
	"github.com/berthdev/berth/cmd/internal/view/display"
)

// withLog runs a master or node, and passes it a stream for its log that never blocks. With the format
// json, the messages of libraries and the error that ends the process are JSON, too.
func withLog(s *cli.Session, format string, level slog.Level, run func(log io.Writer) error) error {
	stderr := s.Stderr
	if format == "json" {
		stderr = display.Raw(stderr) // the escapes for terminals are not valid in JSON
	}
	stream := daemon.NewLogQueue(stderr, format)
	defer stream.Flush()
	if format != "json" {
		defer stdlog.SetOutput(stdlog.Writer())
		stdlog.SetOutput(stream)
		return run(stream)
	}
	log := daemon.NewLogger(stream, format, level)
	daemon.CaptureLibraries(log)
	err := run(stream)
	if err == nil || errors.Is(err, context.Canceled) && s.Ctx.Err() != nil {
		return err
	}
	details := []slog.Attr{slog.String("error", err.Error())}
	if e := new(object.Error); errors.As(err, &e) && e.Hint != "" {
		details = append(details, slog.String("hint", e.Hint))
	}
	log.LogAttrs(s.Ctx, slog.LevelError, "exiting because of an error", details...)
	return cli.ExitCode(cli.ExitError)
}
