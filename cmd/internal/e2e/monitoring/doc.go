// Package monitoring tests what operators watch a cluster with: the metrics, the alert rules and the
// Grafana dashboard in examples/prometheus, the JSON logs, and the masters' own snapshots. It runs
// promtool and a real Prometheus, and compares each alert with the problems that the web UI lists.
//
//tier:long
package monitoring
