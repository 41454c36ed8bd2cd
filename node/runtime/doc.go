// Package runtime runs containers with containerd: images, namespaces of pods, containers, logs,
// commands and resource counters. It is the only package that imports containerd. Its types are
// those of package container; it does not know pod templates, networks or masters.
//
// Its state survives a kill -9 of this process and of containerd: it is stored in labels of
// containers and in files (see store.go and logs.go). Open restores it without disturbing running
// containers.
//
//tier:long
package runtime
