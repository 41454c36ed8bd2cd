package box

import (
	"bytes"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"syscall"

	"github.com/berthdev/berth/cmd/internal/tools/bench/lab"
)

//go:embed box.sh
var script string

// ServeCommand is the argument with which the program has to call Serve.
const ServeCommand = "in-box"

// Launcher has the files that all boxes of a run share.
type Launcher struct {
	bed   *lab.Bed
	files files
}

// files has the paths that a launcher passes to its boxes.
type files struct {
	BerthProgram          string
	Archive, PauseArchive string
	ImageRoot             string // This directory has the files of Image.
}

// Launch builds the images and calls do, whose context ends at an interrupt. It must run in the repository.
func Launch(berth string, do func(context.Context, *Launcher) error) error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	berth, err := filepath.Abs(berth)
	if err != nil {
		return err
	}
	syscall.Umask(0o022) // Containers observe the modes of files.
	return lab.Within(func(bed *lab.Bed) error {
		l := &Launcher{bed, files{berth, bed.Path("box.tar"), bed.Path("pause.tar"), bed.Path("root")}}
		if err := errors.Join(bed.Write("box.sh", script), l.buildImage(ctx), l.buildPauseImage()); err != nil {
			return err
		}
		return do(ctx, l)
	})
}

// Run passes an order to Serve in a new box, and decodes the answer. After an error, the answer may be partial.
func (l *Launcher) Run(ctx context.Context, order, answer any) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	var input, output bytes.Buffer
	encoder := json.NewEncoder(&input)
	if err := errors.Join(encoder.Encode(l.files), encoder.Encode(order)); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, "bash", l.bed.Path("box.sh"), self, ServeCommand)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "KEEP=" + os.Getenv("KEEP")}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = &input, &output, os.Stderr
	// The script must not be killed, because it has to clean up.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGTERM}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	runErr := cmd.Run()
	err = json.Unmarshal(output.Bytes(), answer)
	if runErr != nil {
		return fmt.Errorf("the run in the box has failed: %w", runErr)
	}
	return err
}

// Serve reads the order of Launcher.Run, calls do, and writes its answer.
func Serve[Order, Answer any](do func(context.Context, *Box, Order) (Answer, error)) error {
	if err := checkIsolation(); err != nil {
		return err
	}
	var b Box
	var order Order
	decoder := json.NewDecoder(os.Stdin)
	if err := errors.Join(decoder.Decode(&b.files), decoder.Decode(&order)); err != nil {
		return err
	}
	return lab.Within(func(bed *lab.Bed) error {
		b.Bed = bed
		// The script decides whether the files are kept.
		bed.Defer(func() error { return os.Rename(bed.Path(), bed.Path("..", "work")) })
		answer, err := do(context.Background(), &b, order)
		return errors.Join(err, json.NewEncoder(os.Stdout).Encode(answer))
	})
}
