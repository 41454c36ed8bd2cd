apiVersion: v1
kind: ConfigMap
metadata: {name: nginx, namespace: manifests}
data:
  nginx.conf: |
    user www-data;
    daemon off;
    pid /tmp/pid;
    events {}
    http {
      access_log off;
      client_body_temp_path /tmp/a; proxy_temp_path /tmp/b; fastcgi_temp_path /tmp/c; uwsgi_temp_path /tmp/d; scgi_temp_path /tmp/e;
      server {
        listen 80;
        location / { proxy_pass http://app:8000/cgi-bin/note; }
      }
    }
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: manifests}
spec:
  type: LoadBalancer
  selector: {app: web}
  ports: [{port: 8081, targetPort: 80}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: manifests}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: nginx
          image: t/nginx:1
          command: [nginx, -p, /tmp, -e, stderr, -c, /etc/nginx.conf]
          readinessProbe:
            tcpSocket: {port: 80}
          volumeMounts: [{name: conf, mountPath: /etc/nginx.conf, subPath: nginx.conf}]
      volumes:
        - name: conf
          configMap: {name: nginx}
