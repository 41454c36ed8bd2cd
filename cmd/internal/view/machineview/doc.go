// Package machineview prints the plans of machines as text, JSON, Markdown, annotations and HTML.
package machineview
