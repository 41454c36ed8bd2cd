# Two workloads on one node use the same claim, one of them read-only.
# steps: apply; until done
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: data}
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests: {storage: 64Mi}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: writer}
spec:
  selector:
    matchLabels: {app: writer}
  template:
    metadata:
      labels: {app: writer}
    spec:
      volumes:
      - name: w
        persistentVolumeClaim: {claimName: data}
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          echo row > /w/rows; exec app
        volumeMounts:
        - {name: w, mountPath: /w}
        readinessProbe:
          httpGet: {path: /ready, port: 8080}
          periodSeconds: 1
          timeoutSeconds: 5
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
      volumes:
      - name: w
        persistentVolumeClaim: {claimName: data, readOnly: true}
      containers:
      - name: a
        image: localhost/box:1
        imagePullPolicy: Never
        args:
        - |
          for i in `seq 60`; do [ -s /w/rows ] && break; sleep 1; done
          say .reads `cat /w/rows`; touch /w/other; say .writes $?; say .done
        volumeMounts:
        - {name: w, mountPath: /w}
