// Package builds decides which built images a plan needs and where, and refuses plans whose images are missing. The
// masters build nothing: clients offer images in plan.Options.Builds, and deliver those in object.Plan.Uploads.
package builds
