# A suspended job starts when an update resumes it.
# steps: apply; sleep 15; update; until ran
apiVersion: v1
kind: ConfigMap
metadata: {name: c}
data: {PHASE: <<suspended|resumed>>}
---
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  suspend: <<true|false>>
  template:
    metadata:
      labels: {app: a}
    spec:
      restartPolicy: Never
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          say .ran $PHASE
        envFrom:
        - configMapRef: {name: c}
