// Package machineview prints the plans of machines as text, JSON, Markdown, annotations and HTML.
// It groups the steps of package machines for the reader, and reads neither a machine nor a cluster.
package machineview
