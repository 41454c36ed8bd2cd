# An update with a partition leaves the lower members alone.
# steps: apply; until order 3; update; until order 4; sleep 20
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: a}
spec:
  serviceName: a
  replicas: 3
  updateStrategy:
    rollingUpdate: {partition: 2}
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
          say .order `hostname` <<one|two>>; exec app
        readinessProbe:
          httpGet: {path: /ready, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 5
