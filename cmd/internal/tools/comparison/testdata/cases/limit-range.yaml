# A container gets the default limits of its namespace.
# steps: apply; until done
apiVersion: v1
kind: LimitRange
metadata: {name: defaults}
spec:
  limits:
  - type: Container
    default: {memory: 48Mi}
---
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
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
          say .limit `cat /sys/fs/cgroup/memory/memory.limit_in_bytes`; say .done
