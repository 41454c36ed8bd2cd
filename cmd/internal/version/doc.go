// Package version knows the version of this binary, and the releases before it. The numbers are in releases.txt, and the
// commit comes from the linker, from git archive, or from the Go command.
package version
