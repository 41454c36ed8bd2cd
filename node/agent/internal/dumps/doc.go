// Package dumps runs the commands of a volume's backup block. The dump command runs in a pod that serves clients. The
// load command runs in a temporary copy of that pod, which has no network and an empty directory in place of the volume.
// A load therefore only turns a dump into files: no client can see its progress, and its failure changes no volume.
package dumps
