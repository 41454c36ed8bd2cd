// Package table compares the figures of this build with their goals, and prints them beside those of
// the last release and of peers. It knows nothing about how the figures were measured.
//
//tier:long
package table
