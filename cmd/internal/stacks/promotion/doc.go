// Package promotion carries what one environment runs to another: the digests of its images, or a release, which
// also has a commit. It reads and writes their files, checks out the commit, and decides whether a release changes
// anything. It asks no cluster and no registry, so its callers pass it the objects of the stacks. The digests of a
// file go to the masters as plan.Options.Images.
package promotion
