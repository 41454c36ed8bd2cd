package stack

import (
	"fmt"
	"slices"
	"time"

	"github.com/berthdev/berth/cluster/client"
	"github.com/berthdev/berth/cluster/object"
	"github.com/berthdev/berth/cmd/internal/cli"
	"github.com/berthdev/berth/cmd/internal/cli/lookup"
)

// shownPlan returns the plan without a promise that purgePreview would break.
func (job *applyJob) shownPlan() *object.Plan {
	p := job.request.Plan
	if job.purges {
		p.Forecast.Data = slices.Clone(p.Forecast.Data)
		for i := range p.Forecast.Data {
			p.Forecast.Data[i].Until = time.Time{}
		}
	}
	return &p
}

// purgePreview frees the disk space of a destroyed preview at once. Otherwise its volumes would stay for days, and its
// images as long as its history, although the preview no longer counts against any limit.
func purgePreview(s *cli.Session) error {
	namespace := s.Environment.Identity.Source.Namespace
	cl, err := s.Connect()
	if err != nil {
		return err
	}
	volumes, err := lookup.ListVolumes(s, cl, namespace)
	if err != nil {
		return err
	}
	for _, v := range volumes {
		if !v.Destroyed() || v.Spec.Until.IsZero() {
			continue
		}
		_, err := client.Update(s.Ctx, cl, v.Ref(), func(v *object.PersistentVolume) error {
			v.Spec.Until = time.Time{}
			return nil
		})
		if err != nil && !object.IsCode(err, object.CodeNotFound) {
			return fmt.Errorf("the preview is destroyed, but its volumes cannot be purged: %w", err)
		}
	}
	return removeImagesOf(s, cl, namespace)
}

func removeImagesOf(s *cli.Session, cl *client.Client, namespace string) error {
	records, err := client.List[*object.ImageRecord](s.Ctx, cl, object.KindImageRecord, client.ListOptions{})
	removal := object.ImageRemoval{Namespace: namespace}
	for _, r := range records {
		if r.Spec.Namespace == namespace && r.Spec.Import != nil {
			removal.Images = append(removal.Images, r.Name)
		}
	}
	if len(removal.Images) > 0 {
		_, err = cl.RemoveImages(s.Ctx, removal)
	}
	if err != nil {
		return fmt.Errorf("the preview is destroyed, but its images cannot be removed: %w", err)
	}
	return nil
}
