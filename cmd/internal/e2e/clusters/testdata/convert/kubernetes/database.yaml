apiVersion: v1
kind: Secret
metadata: {name: passwords, namespace: manifests}
data:
  postgres: b25seS1mb3ItdGVzdHM=
stringData:
  redis: also-for-tests
---
apiVersion: v1
kind: ConfigMap
metadata: {name: db, namespace: manifests}
data:
  start.sh: |
    #!/bin/sh
    set -e
    PATH=$(echo /usr/lib/postgresql/*/bin):$PATH
    if [ ! -s /data/db/PG_VERSION ]; then
      echo "$POSTGRES_PASSWORD" >/tmp/password
      initdb -D /data/db -U notes --pwfile /tmp/password -A scram-sha-256 -E UTF8 --locale=C --no-sync
      echo 'host all all all scram-sha-256' >>/data/db/pg_hba.conf
    fi
    exec postgres -D /data/db -c 'listen_addresses=*' -c unix_socket_directories=/tmp -c jit=off
---
apiVersion: v1
kind: Service
metadata: {name: db, namespace: manifests}
spec:
  clusterIP: None
  selector: {app: db}
  ports: [{name: sql, port: 5432}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db, namespace: manifests}
spec:
  serviceName: db
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      securityContext: {runAsUser: 999, fsGroup: 999}
      containers:
        - name: postgres
          image: shop/postgres:1
          command: [/start.sh]
          env:
            - name: POSTGRES_PASSWORD
              valueFrom: {secretKeyRef: {name: passwords, key: postgres}}
          readinessProbe:
            tcpSocket: {port: 5432}
            periodSeconds: 1
          volumeMounts:
            - {name: data, mountPath: /data, subPath: postgres}
            - {name: script, mountPath: /start.sh, subPath: start.sh}
      volumes:
        - name: script
          configMap: {name: db, defaultMode: 0755}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 1Gi}}
---
apiVersion: v1
kind: Service
metadata: {name: cache, namespace: manifests}
spec:
  selector: {app: cache}
  ports: [{port: 6379}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: cache, namespace: manifests}
spec:
  selector: {matchLabels: {app: cache}}
  template:
    metadata: {labels: {app: cache}}
    spec:
      containers:
        - name: redis
          image: t/redis:1
          command: [redis-server, --save, "", --requirepass, $(PASSWORD)]
          env:
            - name: PASSWORD
              valueFrom: {secretKeyRef: {name: passwords, key: redis}}
          readinessProbe:
            tcpSocket: {port: 6379}
