// Package input reads YAML and JSON files into trees that remember which values have been read.
// A translation reads the values that it understands; what stays unread is reported with its line,
// so that no key can be dropped silently.
package input
