package config

import (
	"cmp"
	"context"
	"time"

	"github.com/berthdev/berth/cluster/plan"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/convert"
	"github.com/berthdev/berth/cmd/internal/image/registries"
)

// Time limits for one request to a registry, and for all images of a conversion.
const (
	imageRequestTimeout = 3 * time.Second
	allImagesTimeout    = 15 * time.Second
)

const noImageConfig = "the registry did not send its configuration"

func mayAskRegistries(s *cli.Session) bool {
	return cmp.Or(s.Env("BERTH_PIN_IMAGES"), plan.PinAuto) == plan.PinAuto
}

// imageReader returns a function that reads images from their registries, or nil if the conversion is offline.
func (c *ConvertCmd) imageReader(s *cli.Session) convert.ImageReader {
	if c.Offline || !mayAskRegistries(s) {
		return nil
	}
	return func(references []string) map[string]convert.Image {
		ctx, cancel := context.WithTimeout(s.Ctx, allImagesTimeout)
		defer cancel()
		images := map[string]convert.Image{}
		for reference, answer := range registries.Ask(ctx, imageRequestTimeout, references, references) {
			if answer.Config == nil {
				images[reference] = convert.Image{Unknown: cmp.Or(answer.Why, noImageConfig)}
			} else {
				images[reference] = convert.Image{Volumes: answer.Config.Volumes, OnBuild: answer.OnBuild}
			}
		}
		return images
	}
}
