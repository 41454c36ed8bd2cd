package workload

import (
	"debug/elf"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/node/ociarchive"
)

// ImageCmd groups the commands for images.
type ImageCmd struct {
	Digests ImageDigestsCmd `cmd:"" help:"Print the digests of the images that healthy stacks run, to promote them with plan --images."`
	Import  ImageImportCmd  `cmd:"" help:"Import an OCI or Docker image archive on every node."`
	List    ImageListCmd    `cmd:"" default:"1" help:"List the images on the nodes."`
	Pack    ImagePackCmd    `cmd:"" help:"Build an image archive from a statically linked program."`
}

// ImageImportCmd is `berth image import`.
type ImageImportCmd struct {
	cli.JSONFlag
	Archive string `arg:"" type:"existingfile" help:"Image archive written by docker save, podman save, skopeo or berth image pack."`
}

// Run sends the archive to the masters, which import it on every ready node.
func (c *ImageImportCmd) Run(s *cli.Session) error {
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	nodes, err := cl.ImportImage(s.Ctx, func() (io.ReadCloser, error) { return os.Open(c.Archive) })
	if err != nil {
		return err
	}
	var errs []error
	if c.JSON {
		errs = append(errs, s.JSON(nodes))
	}
	for _, n := range nodes {
		if n.Error != nil && n.Error.Ref.Kind == object.KindNode {
			errs = append(errs, n.Error)
		} else if n.Error != nil {
			errs = append(errs, fmt.Errorf("node %s: %w", n.Node, n.Error))
		} else if !c.JSON {
			for _, i := range n.Images {
				fmt.Fprintf(s.Stdout, "%s: %s\n", n.Node, i.Name)
			}
		}
	}
	if len(nodes) == 0 {
		return &object.Error{Code: object.CodeUnavailable, Message: "no node is ready to take the image", Hint: "See: berth node list"}
	}
	warnOfSkippedNodes(s, cl, nodes)
	return errors.Join(errs...)
}

// warnOfSkippedNodes names the nodes that were not ready for an import.
func warnOfSkippedNodes(s *cli.Session, cl *client.Client, reached []object.NodeImages) {
	all, _ := client.List[*object.Node](s.Ctx, cl, object.KindNode, client.ListOptions{}) // the import has succeeded without this
	for _, n := range all {
		if !slices.ContainsFunc(reached, func(x object.NodeImages) bool { return x.Node == n.Name }) {
			fmt.Fprintf(s.Stderr, "Warning: node %s is %s and did not get the image. Import it again when the node is ready.\n", n.Name, n.Status.Condition)
		}
	}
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
