package workload

import (
	"debug/elf"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/node/ociarchive"
)

// ImageCmd groups the commands for images.
type ImageCmd struct {
	Digests ImageDigestsCmd `cmd:"" help:"Print the digests of the images that healthy stacks run, to promote them with plan --images."`
	Import  ImageImportCmd  `cmd:"" help:"Import an OCI or Docker image archive for the whole cluster, or into a namespace."`
	List    ImageListCmd    `cmd:"" default:"1" help:"List the images on the nodes."`
	Pack    ImagePackCmd    `cmd:"" help:"Build an image archive from a statically linked program."`
	Remove  ImageRemoveCmd  `cmd:"" help:"Remove imported images that no workload runs."`
	Save    ImageSaveCmd    `cmd:"" help:"Download a built or imported image as an OCI archive."`
}

// ImageListCmd is `berth image list`.
type ImageListCmd struct{ cli.JSONFlag }

// Run lists images by node.
func (c *ImageListCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	nodes, err := cl.Images(s.Ctx)
	if err != nil {
		return err
	}
	if c.JSON {
		return s.JSON(nodes)
	}
	rows := [][]string{{"NODE", "IMAGE", "SIZE", "DIGEST"}}
	for _, n := range nodes {
		if n.Error != nil {
			rows = append(rows, []string{n.Node, "(" + n.Error.Error() + ")", "", ""})
		}
		for _, i := range n.Images {
			rows = append(rows, []string{n.Node, i.Name, i.Size.Human(), i.Digest})
		}
	}
	return s.Table(rows...)
}

// ImagePackCmd is `berth image pack`.
type ImagePackCmd struct {
	Program string            `arg:"" type:"existingfile" help:"Statically linked executable to put in the image."`
	Tag     string            `required:"" placeholder:"NAME:TAG" help:"Name and tag of the image."`
	Out     string            `short:"o" required:"" type:"path" placeholder:"FILE" help:"Path of the archive to write."`
	Path    string            `kong:"-"` // of the program in the image
	Env     map[string]string `mapsep:"none" placeholder:"NAME=VALUE" help:"Set an environment variable in the image. Can be repeated."`
	User    string            `placeholder:"UID[:GID]" help:"User and group that the program runs as."`
}

func (c *ImagePackCmd) write(w io.Writer) error {
	config := ociarchive.Config{Entrypoint: []string{c.Path}, User: c.User}
	for _, name := range slices.Sorted(maps.Keys(c.Env)) {
		config.Env = append(config.Env, name+"="+c.Env[name])
	}
	return ociarchive.Write(w, c.Tag, c.Program, config)
}

// Run writes an archive with one layer and one file.
func (c *ImagePackCmd) Run(s *cli.Session) error {
	if f, err := elf.Open(c.Program); err == nil {
		defer f.Close()
		for _, p := range f.Progs {
			if p.Type == elf.PT_INTERP {
				return &object.Error{Code: object.CodeInvalid, Message: c.Program + " is linked dynamically and would not start in an empty image",
					Hint: "Build it statically; in Go: CGO_ENABLED=0."}
			}
		}
	}
	c.Path = "/" + filepath.Base(c.Program)
	if err := cli.WriteNamed(c.Out, c.write); err != nil {
		return err
	}
	fmt.Fprintf(s.Stdout, "Packed %s as %s in %s\n", c.Program, c.Tag, c.Out)
	return nil
}
