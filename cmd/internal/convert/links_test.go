package convert

import (
	"strings"
	"testing"
)

func TestServiceVariablesHaveTheirValues(t *testing.T) {
	const manifests = `apiVersion: v1
kind: Service
metadata: {name: my-db}
spec: {selector: {app: w}, ports: [{name: sql, port: 5432}, {name: live-stats, port: 8125, protocol: UDP}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: w}
spec:
  selector: {matchLabels: {app: w}}
  template:
    metadata: {labels: {app: w}}
    spec:
      containers:
      - {name: w, image: h.test/w:1, args: ["--value=$(VARIABLE)"]}
`
	for variable, want := range map[string]string{
		"MY_DB_SERVICE_HOST":            "my-db",
		"MY_DB_SERVICE_PORT":            "5432",
		"MY_DB_SERVICE_PORT_LIVE_STATS": "8125",
		"MY_DB_PORT":                    "tcp://my-db:5432",
		"MY_DB_PORT_8125_UDP":           "udp://my-db:8125",
		"MY_DB_PORT_8125_UDP_PROTO":     "udp",
		"MY_DB_PORT_8125_UDP_PORT":      "8125",
		"MY_DB_PORT_5432_TCP_ADDR":      "my-db",
		"MY_DB_SERVICE_PORT_NONE":       "$(MY_DB_SERVICE_PORT_NONE)", // Kubernetes leaves it, too.
	} {
		dir := project(t, file("app.yaml", strings.Replace(manifests, "VARIABLE", variable, 1)))
		if got := evaluated(load(t, convert(t, dir))); !strings.Contains(got, `"--value=`+want+`"`) {
			t.Errorf("%s is not %s in %s", variable, want, got)
		}
	}
}
