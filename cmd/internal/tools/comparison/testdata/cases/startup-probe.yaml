# A startup probe protects a slow start from a strict liveness probe.
# steps: apply; until end
apiVersion: apps/v1
kind: Deployment
metadata: {name: a}
spec:
  selector:
    matchLabels: {app: a}
  template:
    metadata:
      labels: {app: a}
    spec:
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          trap 'say .end killed; exit 1' TERM; sleep 12 & wait
          app & sleep 8 & wait $!; say .end lives; exec idle
        ports:
        - {name: web, containerPort: 8080}
        startupProbe:
          httpGet: {path: /ready, port: web}
          periodSeconds: 2
          failureThreshold: 30
        livenessProbe:
          httpGet: {path: /ready, port: web}
          periodSeconds: 1
          timeoutSeconds: 10
          failureThreshold: 1
