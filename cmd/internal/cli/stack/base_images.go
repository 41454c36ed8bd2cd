package stack

import (
	"fmt"
	"slices"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/image/registries"
	"github.com/berthdev/berth/cmd/internal/scaffold/detect"
	"github.com/berthdev/berth/hcl"
)

// checkBaseImages warns of the stored builds that lack a layer of their base image, and reports whether there are any.
func checkBaseImages(s *cli.Session, made *planned) (outdated bool, _ error) {
	records, err := client.List[*object.ImageRecord](s.Ctx, made.client, object.KindImageRecord, client.ListOptions{})
	if err != nil {
		return false, err
	}
	for _, c := range made.configs {
		for _, block := range c.Images {
			stored := slices.IndexFunc(records, func(r *object.ImageRecord) bool {
				return r.Spec.Namespace == c.Source.Namespace && r.Spec.Import != nil && slices.Contains(r.Spec.Import.Tags, block.Ref)
			})
			if stored < 0 {
				continue // the plan builds it, or a registry has it
			}
			base, err := newerBase(s, block, &records[stored].Spec)
			if err != nil {
				return false, fmt.Errorf("cannot check the base image of %s: %w", block.Address, err)
			}
			if base != "" {
				outdated = true
				s.Diagnose(object.Diagnostics{{Severity: object.SeverityWarning, Summary: "Base image has changed", Range: block.Range,
					Detail: fmt.Sprintf("%s was built on an earlier %s.\nTo get its updates, run berth apply --rebuild.", block.Address, base)}})
			}
		}
	}
	return outdated, nil
}

// newerBase returns the name of a block's base image if it has changed since a build, or "".
func newerBase(s *cli.Session, block hcl.Image, built *object.ImageRecordSpec) (string, error) {
	base, err := detect.BaseOf(block.Dockerfile, block.Target, block.Args)
	if err != nil || base == "scratch" {
		return "", err
	}
	layers, err := registries.Layers(s.Ctx, base, built.Config.Platforms)
	for _, layer := range layers {
		if !slices.ContainsFunc(built.Import.Blobs, func(b object.ImageBlob) bool { return b.DiffID == layer.String() }) {
			return base, nil
		}
	}
	return "", err
}
