apiVersion: v1
kind: ConfigMap
metadata: {name: database, namespace: manifests}
data: {PGHOST: db-0.db.manifests.svc.cluster.local, PGUSER: notes, PGDATABASE: postgres}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: files, namespace: manifests}
data:
  note: |
    #!/bin/sh
    # Adds a row and counts a visit, and answers with both numbers.
    row=$(/usr/lib/postgresql/*/bin/psql -qAtc 'INSERT INTO notes DEFAULT VALUES RETURNING id' 2>&1)
    visit=$(printf 'AUTH %s\r\nINCR visits\r\nQUIT\r\n' "$REDIS_PASSWORD" | nc "$REDIS_HOST" 6379 | tr -d '\r' | sed -n 's/^://p')
    printf 'Content-Type: text/plain\r\n\r\nrow %s, visit %s: %s\n' "$row" "$visit" "$GREETING"
---
apiVersion: batch/v1
kind: Job
metadata: {name: migrate, namespace: manifests}
spec:
  template:
    spec:
      restartPolicy: Never
      containers:
        - name: migrate
          image: shop/postgres:1
          args:
            - exec /usr/lib/postgresql/*/bin/psql -v ON_ERROR_STOP=1 -c 'CREATE TABLE IF NOT EXISTS notes (id serial)'
          envFrom: [{configMapRef: {name: database}}]
          env:
            - name: PGPASSWORD
              valueFrom: {secretKeyRef: {name: passwords, key: postgres}}
---
apiVersion: v1
kind: Service
metadata: {name: app, namespace: manifests}
spec:
  selector: {app: app}
  ports: [{port: 8000, targetPort: http}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: app, namespace: manifests}
spec:
  replicas: 2
  selector: {matchLabels: {app: app}}
  template:
    metadata: {labels: {app: app}}
    spec:
      terminationGracePeriodSeconds: 1
      containers:
        - name: app
          image: shop/postgres:1
          command: [/bin/busybox, httpd, -f, -p, $(PORT), -h, /srv]
          ports: [{name: http, containerPort: 8000}]
          envFrom: [{configMapRef: {name: database}}]
          env:
            - {name: PORT, value: "8000"}
            - {name: REDIS_HOST, value: cache}
            - {name: GREETING, value: 'costs $5, or ${PRICE} %{ if "quoted" }'}
            - name: PGPASSWORD
              valueFrom: {secretKeyRef: {name: passwords, key: postgres}}
            - name: REDIS_PASSWORD
              valueFrom: {secretKeyRef: {name: passwords, key: redis}}
          readinessProbe:
            tcpSocket: {port: http}
          volumeMounts: [{name: site, mountPath: /srv}]
      volumes:
        - name: site
          configMap:
            name: files
            items: [{key: note, path: cgi-bin/note, mode: 0755}]
