package main

import (
	"text/template"

	"github.com/berthdev/berth/cmd/internal/tools/comparison/box"
)

// workload has the parameters of a deployment and its service.
type workload struct {
	Name              string
	Replicas, Version int
	NodePort          int

	Unprobed   bool
	QuickProbe bool // One failed probe makes the pod unready.
	PreStop    bool
	NoService  bool
}

// manifest leaves the defaults of a rollout, which are a surge of 25 % and 25 % unavailable pods.
var manifest = template.Must(template.New("").Parse(`---
apiVersion: apps/v1
kind: Deployment
metadata: {name: {{.Name}}}
spec:
  replicas: {{.Replicas}}
  selector:
    matchLabels: {app: {{.Name}}}
  template:
    metadata:
      labels: {app: {{.Name}}}
    spec:
      automountServiceAccountToken: false
      containers:
      - name: a
        image: ` + box.Image + `
        imagePullPolicy: Never
        command: [app]
        env: [{name: V, value: version{{.Version}}}]
        securityContext:
          seccompProfile: {type: RuntimeDefault}
        resources:
          requests: {cpu: 20m, memory: 16Mi}
{{- if not .Unprobed}}
        readinessProbe:
          httpGet: {path: /ready, port: 8080}
          periodSeconds: 1
          failureThreshold: {{if .QuickProbe}}1{{else}}3{{end}}
{{- end}}
{{- if .PreStop}}
        lifecycle:
          preStop:
            exec: {command: [sleep, "5"]}
{{- end}}
{{- if not .NoService}}
---
apiVersion: v1
kind: Service
metadata: {name: {{.Name}}}
spec:
  selector: {app: {{.Name}}}
  ports:
  - port: 8080
{{- if .NodePort}}
    nodePort: {{.NodePort}}
  type: NodePort
{{- end}}
{{- end}}
`))
