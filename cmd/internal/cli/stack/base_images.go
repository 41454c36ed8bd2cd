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
			stored := storedBuild(records, c.Source.Namespace, block)
			if stored == nil {
				continue // the plan builds it, or a registry has it
			}
			base, err := newerBase(s, block, stored)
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

func storedBuild(records []*object.ImageRecord, namespace string, block hcl.Image) *object.ImageRecordSpec {
	for _, r := range records {
		if r.Spec.Namespace == namespace && r.Spec.Import != nil && slices.Contains(r.Spec.Import.Tags, block.Ref) {
			return &r.Spec
		}
	}
	return nil
}

// hasCurrentBuild is Delivery.IsCurrent. An image that cannot be checked counts as outdated.
func hasCurrentBuild(s *cli.Session, cl *client.Client, block hcl.Image, u object.ImageUpload) bool {
	records, _ := client.List[*object.ImageRecord](s.Ctx, cl, object.KindImageRecord, client.ListOptions{})
	stored := storedBuild(records, u.Namespace, block)
	if stored == nil {
		return false
	}
	lacksPlatform := slices.ContainsFunc(u.Platforms, func(p string) bool { return !slices.Contains(stored.Config.Platforms, p) })
	base, err := newerBase(s, block, stored)
	return !lacksPlatform && err == nil && base == ""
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
