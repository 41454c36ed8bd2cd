// Package monitor defines when an object needs attention, and derives Prometheus metrics from one
// snapshot of the state. The masters serve the metrics, and the web UI evaluates the same conditions
// on the objects that it watches.
//
// The alert rules in examples/prometheus repeat the thresholds of this package, so that users can
// change them. The tests in cmd/internal/e2e/monitoring compare the rules with the web UI on both sides
// of each threshold.
package monitor
