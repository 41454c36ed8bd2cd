package config

import (
	"context"
	"fmt"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/scaffold"
)

// largestServer returns what the real nodes of the current cluster offer at most, if that is reachable.
func largestServer(s *cli.Session) (largest scaffold.Server) {
	cl, err := s.Connect()
	if err != nil {
		return largest
	}
	ctx, cancel := context.WithTimeout(s.Ctx, offlineTimeout)
	defer cancel()
	nodes, _ := client.List[*object.Node](ctx, cl, object.KindNode, client.ListOptions{}) // without them, the usual sizes apply
	for _, n := range nodes {
		if n.Status.Attributes["simulated"] == "true" {
			continue
		}
		largest.Memory = max(largest.Memory, n.Status.Memory)
		for _, room := range n.Status.Room {
			largest.Disk = max(largest.Disk, room)
		}
	}
	return largest
}

// fitToServers rewrites the unedited files of a new application, which were written before its servers were known.
func (p *project) fitToServers() error {
	if p.application == nil {
		return nil
	}
	fitted := *p.application
	fitted.Server = largestServer(p.s)
	written, err := p.application.Files()
	if err != nil {
		return err
	}
	files, err := fitted.Files()
	if err != nil {
		return err
	}
	for i, f := range files {
		if !p.has(written[i]) || p.has(f) {
			continue
		}
		if err := p.replace(f); err != nil {
			return err
		}
		fmt.Fprintf(p.s.Stdout, "Sized %s for a server with %s of memory for pods and %s for volumes.\n", f.Path, fitted.Server.Memory.Human(), fitted.Server.Disk.Human())
	}
	return nil
}
