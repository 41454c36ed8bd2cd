package workload

import (
	"fmt"
	"io"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
)

// ImageSaveCmd is `berth image save`.
type ImageSaveCmd struct {
	Image     string `arg:"" help:"Built or imported image, as NAME:TAG or NAME@DIGEST. berth get image_records lists them."`
	Namespace string `short:"n" complete:"namespace" placeholder:"NAME" help:"Namespace that has the image. Default: the imports for the whole cluster."`
	Out       string `short:"o" type:"path" placeholder:"FILE" help:"Path of the archive to write. Default: standard output."`
}

// Run downloads an image as an OCI archive, which has the same digest wherever it is imported.
func (c *ImageSaveCmd) Run(s *cli.Session) error {
	if c.Out == "" && cli.IsTerminal(s.Stdout) {
		return &object.Error{Code: object.CodeInvalid, Message: "cannot write an image archive to a terminal", Hint: "Add --out FILE, or redirect the output."}
	}
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	archive, err := cl.SaveImage(s.Ctx, c.Namespace, c.Image)
	if err != nil {
		return err
	}
	defer archive.Close()
	write := func(w io.Writer) error {
		_, err := io.Copy(w, archive)
		return err
	}
	if c.Out == "" {
		return write(s.Stdout)
	}
	if err := cli.WriteNamed(c.Out, write); err != nil {
		return err
	}
	fmt.Fprintf(s.Stderr, "Saved %s to %s.\n", c.Image, c.Out)
	return nil
}
