# An exit code ends a job without further attempts.
# steps: apply fails; until attempt; sleep 30
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  backoffLimit: 2
  podFailurePolicy:
    rules:
    - action: FailJob
      onExitCodes:
        operator: In
        values: [42]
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
          say .attempt; exit 42
