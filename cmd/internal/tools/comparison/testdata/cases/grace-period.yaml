# A program that ignores SIGTERM gets its grace period, and no more.
# steps: apply; until start; delete; sleep 15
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
      terminationGracePeriodSeconds: 8
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          trap 'say .after 0; sleep 3; say .after 3; sleep 15; say .after 18' TERM; say .start; sleep 999 & wait
