# A set removes its members one at a time, from the highest ordinal.
# steps: apply; until start 3; update; until stop 4
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: a}
spec:
  serviceName: a
  replicas: <<3|1>>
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
          trap 'say .stop `hostname` begins; sleep 3; say .stop `hostname` ends; exit' TERM
          say .start; app & wait
        readinessProbe:
          httpGet: {path: /ready, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 5
