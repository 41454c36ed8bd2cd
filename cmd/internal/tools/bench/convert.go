package main

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"time"
)

// manifests are four objects of a service that calls an earlier one.
const manifests = `---
apiVersion: v1
kind: ConfigMap
metadata: {name: s%[1]d}
data: {LEVEL: info, BACKEND: "http://s%[2]d:8080"}
---
apiVersion: v1
kind: Secret
metadata: {name: s%[1]d}
stringData: {password: password-%[1]d}
---
apiVersion: v1
kind: Service
metadata: {name: s%[1]d}
spec: {selector: {app: s%[1]d, tier: web}, ports: [{port: 8080, targetPort: http}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: s%[1]d}
spec:
  replicas: 2
  selector: {matchLabels: {app: s%[1]d}}
  template:
    metadata: {labels: {app: s%[1]d, tier: web}}
    spec:
      containers:
        - name: web
          image: registry.example/web:%[1]d
          envFrom: [{configMapRef: {name: s%[1]d}}]
          env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: s%[1]d, key: password}}}]
          ports: [{name: http, containerPort: 8080}]
          resources: {requests: {cpu: 100m, memory: 64Mi}}
          readinessProbe: {httpGet: {path: /ready, port: http}}
`

// composeService calls an earlier one too.
const composeService = `  s%[1]d:
    image: registry.example/web:${TAG:-1}
    environment:
      BACKEND: http://s%[2]d:8080
      DB_PASSWORD: password-%[1]d
    expose: [8080]
    volumes: [./data%[1]d:/data]
    healthcheck: {test: [CMD, /ready], interval: 5s}
`

// conversions measures berth convert, with the validation of its result, for 1,000 and 10,000 objects or services.
func conversions(b *bed) error {
	for _, f := range []struct {
		name, head, text string
		objects          int // in one text
	}{{"Kubernetes objects", "", manifests, 4}, {"Compose services", "services:\n", composeService, 1}} {
		var seconds []float64
		for _, n := range []int{1000, 10000} {
			text := bytes.NewBufferString(f.head)
			for i := range n / f.objects {
				fmt.Fprintf(text, f.text, i, i/2)
			}
			in := filepath.Join(b.tmp, "input.yaml")
			if err := os.WriteFile(in, text.Bytes(), 0o644); err != nil {
				return err
			}
			best := time.Hour
			for range 3 {
				began := time.Now()
				if _, err := b.run("convert", in, "--out", filepath.Join(b.tmp, "converted"), "--force"); err != nil {
					return err
				}
				best = min(best, time.Since(began))
			}
			seconds = append(seconds, best.Seconds())
		}
		b.figures = append(b.figures, Figure{Name: "convert 1,000 " + f.name, Value: seconds[0], Unit: "s", Goal: 1},
			Figure{Name: "convert ten times as many " + f.name, Value: seconds[1] / seconds[0], Unit: "×", Goal: 12})
	}
	return nil
}
