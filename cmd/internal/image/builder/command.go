package builder

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"time"
)

// stopTimeout is how long an interrupted program may clean up before it is killed.
const stopTimeout = 5 * time.Second

// command returns a command of the builder that is interrupted when the context ends.
func (b *Builder) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, b.program, args...)
	cmd.WaitDelay = stopTimeout
	cmd.Cancel = func() error {
		if err := cmd.Process.Signal(os.Interrupt); err != nil { // Windows cannot send it.
			return cmd.Process.Kill()
		}
		return nil
	}
	return cmd
}

// run runs a command that shows no progress. Its error has the last line of the program's messages. stdout may be nil.
func (b *Builder) run(ctx context.Context, stdout io.Writer, args ...string) error {
	var stderr strings.Builder
	cmd := b.command(ctx, args...)
	cmd.Stdout, cmd.Stderr = stdout, &stderr
	err := cmd.Run()
	messages := strings.TrimSpace(stderr.String())
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case messages == "":
		return fmt.Errorf("%s %s failed: %w", b.program, args[0], err)
	}
	lastLine := messages[strings.LastIndexByte(messages, '\n')+1:]
	return fmt.Errorf("%s %s failed: %s", b.program, args[0], lastLine)
}
