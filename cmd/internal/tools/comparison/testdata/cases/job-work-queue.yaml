# A job with parallelism and no completions runs its workers together.
# steps: apply; until order 6; sleep 5
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  parallelism: 3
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
          say .order start; sleep 15; say .order end
