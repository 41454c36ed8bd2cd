// Package programs finds the Berth program that the client uploads to a machine. For each architecture, it takes the
// first of these that has the version:
//
//  1. The directory or URL of the attribute programs, which has the output of make release. The lock file pins the
//     checksums of a version when it is first needed.
//  2. The client's own executable, if it is a statically linked program for that architecture.
//  3. Without programs, the published release, which is pinned in the same way, and precedes the client for a package.
//  4. A cross-build, which is kept in the user's cache directory.
//
// The package never runs a program that it has found, so a plan does not execute what a configuration points to.
package programs
