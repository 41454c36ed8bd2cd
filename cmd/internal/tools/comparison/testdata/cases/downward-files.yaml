# Labels, an annotation and a limit as files, beside a config map.
# steps: apply; until done
apiVersion: v1
kind: ConfigMap
metadata: {name: c}
data: {app.conf: one}
---
apiVersion: batch/v1
kind: Job
metadata: {name: a}
spec:
  template:
    metadata:
      labels: {app: a}
      annotations: {team: shop}
    spec:
      restartPolicy: Never
      volumes:
      - name: info
        projected:
          sources:
          - configMap: {name: c}
          - downwardAPI:
              items:
              - path: labels
                fieldRef: {fieldPath: metadata.labels}
              - path: team
                fieldRef: {fieldPath: "metadata.annotations['team']"}
              - path: memory
                resourceFieldRef: {containerName: a, resource: limits.memory, divisor: 1Mi}
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          say .files `ls /info`; say .labels `grep ^app= /info/labels`
          say .team `cat /info/team`; say .memory `cat /info/memory`; say .done
        resources:
          limits: {memory: 64Mi}
        volumeMounts:
        - {name: info, mountPath: /info}
